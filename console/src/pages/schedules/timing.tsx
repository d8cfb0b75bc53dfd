/** The fields for when a schedule fires, and their conversion from and to the API's. */

import { Choice, type Draft, Fields } from "../../components/dialog";
import { secondsOf } from "../../components/time";
import type { EditScheduleRequest, Overlap, Roll, ScheduledWfRun } from "../../contract";
import { CATCH_UPS, catchUpOf, catchUpText, dateOf, DAY_MS, OVERLAPS, ROLLS, TimeField, zoneOf } from "./parts";
import { rulesOf, ZONES } from "./zones";

/** By field, the parts of a schedule that it edits. */
export const PATHS = {
  when: ["cron_expression", "interval_seconds"],
  zone: ["options.time_zone"],
  overlap: ["options.overlap"],
  catchUp: ["options.catch_up_seconds"],
  start: ["options.calendar.start_ms"],
  end: ["options.calendar.end_ms"],
  skip: ["options.calendar.skipped_days"],
  roll: ["options.calendar.roll"],
  jitter: ["options.calendar.jitter_seconds"],
  phase: ["options.calendar.phase_seconds"],
};

export type Timing = Record<keyof typeof PATHS, string>;

const PERIODS: Record<string, string> = { 3600: "Start those of the last hour", 86400: "Start those of the last day" };

function durationText(seconds = "0"): string {
  const total = Number(seconds);
  const counts = { d: total / 86_400, h: (total / 3600) % 24, m: (total / 60) % 60, s: total % 60 };
  return Object.entries(counts)
    .map(([unit, count]) => (count >= 1 ? `${Math.floor(count)}${unit}` : ""))
    .join("");
}

export function timingOf(schedule: ScheduledWfRun): Timing {
  const { overlap = "OVERLAP_ALLOW", calendar = {} } = schedule.options ?? {};
  return {
    when: schedule.cronExpression ?? durationText(schedule.intervalSeconds),
    zone: zoneOf(schedule),
    overlap,
    catchUp: catchUpOf(schedule),
    start: calendar.startMs ?? "",
    end: calendar.endMs ?? "",
    skip: (calendar.skippedDays ?? []).map(dateOf).join(", "),
    roll: calendar.roll ?? "",
    jitter: durationText(calendar.jitterSeconds),
    phase: durationText(calendar.phaseSeconds),
  };
}

function parsedDuration(label: string, text: string): string | undefined {
  const seconds = secondsOf(text);
  if (text && seconds === undefined) throw Error(`${label}: ${text} is not a duration. Write 30s, 10m, 1h30m or 2d.`);
  return seconds?.toString();
}

function parsedDays(text: string): number[] {
  return (text.match(/[^\s,]+/g) ?? []).map((date) => {
    const day = Date.parse(`${date}T00:00Z`) / DAY_MS;
    if (!Number.isInteger(day) || dateOf(day) !== date)
      throw Error(`Skipped days: ${date} is not a date. Write it like 2027-12-24.`);
    return day;
  });
}

/** Throws for a field that cannot be read. */
export function requestOf(timing: Partial<Timing>): EditScheduleRequest {
  const { when = "", zone = "UTC", overlap, catchUp, start, end, skip = "", roll, jitter = "", phase = "" } = timing;
  const seconds = secondsOf(when);
  if (seconds === 0) throw Error("The interval must be at least 1s.");
  const calendar = {
    startMs: start || undefined,
    endMs: end || undefined,
    skippedDays: skip ? parsedDays(skip) : undefined,
    roll: (roll || undefined) as Roll | undefined,
    jitterSeconds: parsedDuration("Jitter", jitter),
    phaseSeconds: parsedDuration("Phase", phase),
  };
  return {
    ...(seconds ? { intervalSeconds: String(seconds) } : { cronExpression: when }),
    options: {
      timeZone: zone === "UTC" ? undefined : rulesOf(zone),
      overlap: overlap as Overlap,
      catchUpSeconds: catchUp || undefined,
      calendar: Object.values(calendar).some(Boolean) ? calendar : undefined,
    },
  };
}

function restrictsBothDays(cron: string): boolean {
  const [, , day, , weekday] = cron.trim().split(/\s+/);
  return [day, weekday].every((part) => part && part !== "*" && part !== "*/1");
}

/** A select also offers the value of `initial`, which code may have chosen. */
export function TimingFields({ values, set, initial }: Draft<Timing> & { initial: Timing }) {
  const { zone } = values;
  const catchUps = new Map(
    [...CATCH_UPS, initial.catchUp].map((seconds) => [PERIODS[seconds] ?? catchUpText(seconds), seconds]),
  );
  return (
    <>
      <div class="fields">
        <label>
          <span>Minute, hour, day, month, weekday</span>
          <input required value={values.when} onInput={(event) => set({ when: event.currentTarget.value })} />
          <small>
            The day can be L for the last, and the weekday MON#1 for the first Monday. Or write @daily, or an interval
            such as 30s.
          </small>
          {restrictsBothDays(values.when) && (
            <small role="alert">Each of these days matches, and also each weekday.</small>
          )}
        </label>
        <Choice
          label="Time zone"
          options={[...new Set([...ZONES, initial.zone])]}
          value={zone}
          choose={(zone) => set({ zone })}
        />
        <Choice
          label="If an earlier run has not finished"
          options={Object.entries(OVERLAPS)}
          value={values.overlap}
          choose={(overlap) => set({ overlap })}
        />
        <Choice
          label="After an outage"
          options={[...catchUps].map(([text, seconds]) => [seconds, text])}
          value={values.catchUp}
          choose={(catchUp) => set({ catchUp })}
        />
      </div>
      <details
        open={!!(initial.start || initial.end || initial.skip || initial.roll || initial.jitter || initial.phase)}
      >
        <summary>Calendar</summary>
        <div class="fields">
          <TimeField label="Start" zone={zone} ms={values.start} set={(start) => set({ start })} />
          <TimeField label="End" zone={zone} ms={values.end} set={(end) => set({ end })} />
          <Choice
            label="Runs on a day off"
            options={[["", "Not chosen"], ...Object.entries(ROLLS)]}
            value={values.roll}
            choose={(roll) => set({ roll })}
          />
        </div>
        <Fields
          of={[
            { name: "skip", label: "Skipped days", type: "STR", hint: "Such as 2027-12-24, 2027-12-25." },
            { name: "jitter", label: "Jitter", type: "STR", hint: "A run starts up to this much later, such as 5m." },
            { name: "phase", label: "Phase", type: "STR", hint: "Shifts the times of an interval, such as by 15m." },
          ]}
          values={values}
          set={set}
        />
      </details>
    </>
  );
}
