/** The buttons that control a schedule. */

import { useState } from "preact/hooks";
import { call } from "../../api/calls";
import { Action } from "../../components/dialog";
import type { ScheduledWfRun } from "../../contract";

export function PauseOrResume({ of }: { of: ScheduledWfRun }) {
  const id = of.id ?? {};
  return of.state?.paused ? (
    <Action
      key="resume"
      name="Resume"
      question={`${id.id} continues at its next time. The times that it has skipped do not start.`}
      act={() => call("konik.v1.Schedules/ResumeSchedule", id)}
    />
  ) : (
    <Action
      key="pause"
      name="Pause"
      question={`${id.id} skips every time until you resume it. Started runs continue.`}
      act={() => call("konik.v1.Schedules/PauseSchedule", id)}
    />
  );
}

export function Trigger({ of }: { of: ScheduledWfRun }) {
  return (
    <Action
      name="Trigger"
      question={`Starts a run of ${of.wfSpecId?.name} with this schedule's inputs.`}
      isPrimary
      act={() => call("konik.v1.Schedules/TriggerSchedule", of.id ?? {})}
    />
  );
}

export function Backfill({ of }: { of: ScheduledWfRun }) {
  const [from, changeFrom] = useState("");
  const [to, changeTo] = useState("");
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const backfill = () =>
    call("konik.v1.Schedules/BackfillSchedule", {
      id: of.id,
      start: new Date(from).toISOString(),
      end: to ? new Date(to).toISOString() : undefined,
    });
  return (
    <Action
      name="Backfill"
      question={`Starts a run for each scheduled time in the period, one after the other. Enter the times in ${zone}.`}
      act={backfill}
    >
      <div class="fields">
        <label>
          <span>From</span>
          <input
            type="datetime-local"
            required
            value={from}
            onInput={(event) => changeFrom(event.currentTarget.value)}
          />
        </label>
        <label>
          <span>To</span>
          <input type="datetime-local" value={to} onInput={(event) => changeTo(event.currentTarget.value)} />
          <small>Inclusive. If it is empty, the period ends now.</small>
        </label>
      </div>
    </Action>
  );
}

export function CancelBackfill({ of }: { of: ScheduledWfRun }) {
  return (
    <Action
      name="Cancel backfill"
      question="The times whose runs have not started are dropped. The current run continues."
      act={() => call("konik.v1.Schedules/CancelBackfill", of.id ?? {})}
    />
  );
}

export function Delete({ of, done }: { of: ScheduledWfRun; done?: () => void }) {
  return (
    <Action
      name="Delete"
      question={`${of.wfSpecId?.name} will no longer start by this schedule. Started runs continue.`}
      isDangerous
      act={() => call("littlehorse.LittleHorse/DeleteScheduledWfRun", { id: of.id })}
      done={done}
    />
  );
}
