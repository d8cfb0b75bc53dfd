/** The page of one schedule: its settings, its counts and its latest firings. */

import { useFollowed } from "../../api/hooks";
import { idText } from "../../api/ids";
import { TASK_OPTIONS } from "../../api/specs";
import { Empty, Fact, Facts, Header, Panel, Trouble } from "../../components/layout";
import { Deadline, Time, Zone } from "../../components/time";
import { Value } from "../../components/values";
import type { Firing, Firing_Cause, Firing_Outcome, ScheduledWfRun } from "../../contract";
import { link } from "../../routes";
import { Backfill, CancelBackfill, Delete, PauseOrResume, Trigger } from "./actions";
import { FailedRuns } from "./failed_runs";
import { EditSchedule } from "./editor";
import { calendarOf, catchUpOf, catchUpText, intervalOf, latestRun, Outcome, OVERLAPS, zoneOf } from "./parts";
import { shownZone } from "./zones";

const CAUSES: Record<Firing_Cause, string> = { CRON: "Schedule", TRIGGER: "Manual", BACKFILL: "Backfill" };

const REASONS: Partial<Record<Firing_Outcome, string>> = {
  SKIPPED_OVERLAP: "An earlier run had not finished",
  SKIPPED_MISSED: "Missed during an outage",
  SKIPPED_PAUSED: "The schedule was paused",
};

export function Schedule({ id }: { id: string }) {
  const found = useFollowed("littlehorse.LittleHorse/GetScheduledWfRun", { id });
  const schedule = found.answer;
  const badge = schedule?.state?.paused && <span class="status still">paused</span>;
  return (
    <main>
      <Header title={id} badge={badge} path={<a href={link("schedules")}>Schedules</a>}>
        {schedule && (
          <>
            <Trigger of={schedule} />
            <EditSchedule of={schedule} />
            <PauseOrResume of={schedule} />
            <Backfill of={schedule} />
            <Delete of={schedule} done={() => (location.hash = link("schedules"))} />
          </>
        )}
      </Header>
      <Trouble of={found.trouble} />
      {schedule && (
        <Zone.Provider value={shownZone(zoneOf(schedule))}>
          <Details of={schedule} />
        </Zone.Provider>
      )}
    </main>
  );
}

function Details({ of: schedule }: { of: ScheduledWfRun }) {
  const { state = {}, options, wfSpecId } = schedule;
  const refusal = latestRun(state)?.errorMessage;
  const [left, total] = [state.backfill?.length ?? 0, state.backfillTotal ?? 0];
  const tile = (name: string, count?: string | number, mood?: string) => (
    <Fact name={name} mood={count ? mood : undefined}>
      {Number(count ?? 0).toLocaleString()}
    </Fact>
  );
  const later = (schedule.nextTimes ?? []).filter((time) => time !== state.nextTime);
  return (
    <>
      {refusal && <p class="notice bad">The latest run could not start: {refusal}</p>}
      <Facts>
        <Fact name="Workflow">
          <a href={link("workflows", wfSpecId?.name ?? "")}>{wfSpecId?.name}</a>
        </Fact>
        <Fact name="When">
          {intervalOf(schedule) ?? (
            <>
              <code>{schedule.cronExpression}</code> in {zoneOf(schedule)}
            </>
          )}{" "}
          {options?.timeZone?.version && <span class="faint">(rules {options.timeZone.version})</span>}
        </Fact>
        <Fact name="Next">
          <Deadline of={state.paused ? undefined : state.nextTime} />
        </Fact>
        {!state.paused && later.length > 0 && (
          <Fact name="Then">
            {later.map((time) => (
              <div key={time}>
                <Time of={time} />
              </div>
            ))}
          </Fact>
        )}
        {options?.calendar && <Fact name="Calendar">{calendarOf(options.calendar, shownZone(zoneOf(schedule)))}</Fact>}
        <Fact name="On overlap">{OVERLAPS[options?.overlap ?? "OVERLAP_ALLOW"]}</Fact>
        <Fact name="After an outage">{catchUpText(catchUpOf(schedule))}</Fact>
      </Facts>
      <Facts areTiles>
        {tile("Started", state.started)}
        {tile("Running", state.running?.length, "busy")}
        {options?.overlap === "OVERLAP_QUEUE" && tile("Waiting to start", state.queued?.length)}
        {tile("Skipped for overlap", state.skippedOverlap, "still")}
        {tile("Missed", state.skippedMissed, "still")}
        {tile("Skipped in a pause", state.skippedPaused, "still")}
        {tile("Failed", state.failed, "bad")}
        {tile("Failed to start", state.failedToStart, "bad")}
      </Facts>
      {left > 0 && (
        <Panel title="Backfill" actions={<CancelBackfill of={schedule} />}>
          <p>
            {total - left} of {total} runs have started. The next one is for <Time of={state.backfill?.[0]} />.
          </p>
        </Panel>
      )}
      <FailedRuns of={state} />
      <Panel title="Latest firings">
        {state.recent?.length ? <Firings of={state.recent} /> : <Empty icon="schedules" title="It has not fired yet" />}
      </Panel>
      <InputValues of={schedule} />
    </>
  );
}

function Firings({ of }: { of: Firing[] }) {
  return (
    <table>
      <thead>
        <tr>
          <th>Scheduled for</th>
          <th>Cause</th>
          <th>Outcome</th>
          <th>Run or reason</th>
        </tr>
      </thead>
      <tbody>
        {[...of].reverse().map((firing) => (
          <tr>
            <td class="nowrap">
              <Time of={firing.time} />
            </td>
            <td>{CAUSES[firing.cause ?? "CRON"]}</td>
            <td>
              <Outcome of={firing} />
            </td>
            <td>
              {firing.wfRunId && (
                <a class="id" href={link("runs", idText(firing.wfRunId))}>
                  {idText(firing.wfRunId)}
                </a>
              )}
              {REASONS[firing.outcome ?? "STARTED"]}
              {firing.errorMessage && <div class="detail">{firing.errorMessage}</div>}
              {Number(firing.count) > 1 && (
                <div class="detail">
                  {Number(firing.count).toLocaleString()} times, until <Time of={firing.lastTime} />
                </div>
              )}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function InputValues({ of }: { of: ScheduledWfRun }) {
  const inputs = Object.entries(of.variables ?? {})
    .filter(([name]) => name !== TASK_OPTIONS)
    .sort(([one], [other]) => one.localeCompare(other));
  const timed = of.options?.timeVariable;
  if (inputs.length === 0 && !timed) return null;
  return (
    <Panel title="Inputs">
      <Facts>
        {inputs.map(([name, value]) => (
          <Fact name={name}>
            <Value of={value} />
          </Fact>
        ))}
        {timed && <Fact name={timed}>The scheduled time of each run</Fact>}
      </Facts>
    </Panel>
  );
}
