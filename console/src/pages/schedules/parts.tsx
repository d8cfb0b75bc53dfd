/** What the list, the page and the dialogs of a schedule share. */

import type { ComponentChildren } from "preact";
import { Status } from "../../components/status";
import { Relative, Time, words } from "../../components/time";
import type { Firing, Overlap, ScheduleCalendar, ScheduledWfRun, ScheduleState, WorkingDays } from "../../contract";
import { shownZone, timeOf, wallTime } from "./zones";

const CENTURY_S = 100 * 365 * 86_400;
export const DAY_MS = 86_400_000;

export const OVERLAPS: Record<Overlap, string> = {
  OVERLAP_ALLOW: "Start another run",
  OVERLAP_SKIP: "Skip the time",
  OVERLAP_QUEUE: "Start the run afterwards",
  OVERLAP_REPLACE: "Abort the earlier run",
};

export function zoneOf(schedule: ScheduledWfRun): string {
  return schedule.options?.timeZone?.name ?? "UTC";
}

export function intervalOf({ intervalSeconds, options }: ScheduledWfRun): string | undefined {
  const zone = options?.timeZone ? ` in ${options.timeZone.name}` : "";
  return intervalSeconds && `every ${words(Number(intervalSeconds) * 1000, 4)}${zone}`;
}

/** A schedule without options starts every missed time. Empty: only the latest. */
export function catchUpOf({ options }: ScheduledWfRun): string {
  return options ? (options.catchUpSeconds ?? "") : String(CENTURY_S);
}

export function catchUpText(seconds: string): string {
  if (!seconds) return "Start the latest missed time";
  if (Number(seconds) >= CENTURY_S) return "Start every missed time";
  return seconds === "0" ? "Start no missed time" : `Start times missed by up to ${words(Number(seconds) * 1000)}`;
}

export const CATCH_UPS = ["", "0", "3600", "86400", String(CENTURY_S)];

export function dateOf(day: number): string {
  return new Date(day * DAY_MS).toISOString().slice(0, 10);
}

export const ROLLS: Record<string, string> = {
  ROLL_BEFORE: "Move to the working day before",
  ROLL_AFTER: "Move to the working day after",
  ROLL_NEVER: "Drop",
};

function workingDaysOf({ weekend = [], years = [] }: WorkingDays): string {
  const week = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"].filter((_, day) => !weekend.includes(day));
  return `on ${week.join(", ")}${years.length > 0 ? `, with holidays until ${Math.max(...years)}` : ""}`;
}

export function calendarOf(calendar: ScheduleCalendar, zone: string): string {
  const { startMs, endMs, phaseSeconds, jitterSeconds, skippedDays = [], workingDays, roll } = calendar;
  const time = (ms: string) => `${wallTime(Number(ms), zone).replace("T", " ")} ${zone}`;
  const dates = skippedDays.map(dateOf);
  const parts = [
    startMs && `from ${time(startMs)}`,
    endMs && `until ${time(endMs)}`,
    phaseSeconds && `shifted by ${words(Number(phaseSeconds) * 1000, 4)}`,
    jitterSeconds && `up to ${words(Number(jitterSeconds) * 1000, 4)} later`,
    workingDays && workingDaysOf(workingDays),
    dates.length > 0 && `not on ${dates.join(", ")}`,
    roll && `runs of skipped days: ${ROLLS[roll]?.toLowerCase()}`,
  ];
  return parts.filter(Boolean).join("; ");
}

export function skipped(state: ScheduleState): number {
  return Number(state.skippedOverlap ?? 0) + Number(state.skippedMissed ?? 0) + Number(state.skippedPaused ?? 0);
}

function isSkipped(firing: Firing): boolean {
  return firing.outcome?.startsWith("SKIPPED") ?? false;
}

/** The latest firing that started a run, or failed to. */
export function latestRun(state: ScheduleState): Firing | undefined {
  return state.recent?.filter((firing) => !isSkipped(firing)).at(-1);
}

export function Cron({ of }: { of: ScheduledWfRun }) {
  if (of.intervalSeconds) return <>{intervalOf(of)}</>;
  return (
    <>
      <code>{of.cronExpression}</code>
      <div class="detail">{zoneOf(of)}</div>
    </>
  );
}

export function Next({ isPaused, time }: { isPaused?: boolean; time?: string }) {
  if (isPaused) return <span class="status still">paused</span>;
  return (
    <>
      <Time of={time} />
      {time && (
        <div class="detail">
          <Relative of={time} />
        </div>
      )}
    </>
  );
}

export function Outcome({ of }: { of: Firing }) {
  if (isSkipped(of)) return <span class="status still">skipped</span>;
  if (of.outcome === "FAILED_TO_START") return <Status of={of.outcome} />;
  if (of.status === "EXCEPTION") return <span class="status expected">business error or aborted</span>;
  return of.status === "HALTED" ? <span class="status neutral">deleted</span> : <Status of={of.status} />;
}

/** Edits a time, in milliseconds or empty, as the zone's clock shows it. The children are a hint. */
export function TimeField(props: {
  label: string;
  zone: string;
  ms: string;
  set: (ms: string) => void;
  isRequired?: boolean;
  children?: ComponentChildren;
}) {
  const zone = shownZone(props.zone);
  return (
    <label>
      <span>
        {props.label} <span class="faint">in {zone}</span>
      </span>
      <input
        type="datetime-local"
        min="1970-01-02T00:00"
        max="9999-12-31T23:59"
        required={props.isRequired}
        value={props.ms && wallTime(Number(props.ms), zone)}
        onInput={({ currentTarget: { value } }) => props.set(value && String(timeOf(value, zone)))}
      />
      {props.children && <small>{props.children}</small>}
    </label>
  );
}
