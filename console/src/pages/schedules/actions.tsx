/** The buttons that control a schedule. */

import { call } from "../../api/calls";
import { useRunDenial } from "../../api/permissions";
import { Action } from "../../components/dialog";
import type { ScheduledWfRun } from "../../contract";
import { TimeField, zoneOf } from "./parts";

export function PauseOrResume({ of }: { of: ScheduledWfRun }) {
  const id = of.id ?? {};
  const denial = useRunDenial(of.wfSpecId?.name);
  return of.state?.paused ? (
    <Action
      key="resume"
      name="Resume"
      obstacle={denial}
      question={`${id.id} continues at its next time. The times that it has skipped do not start.`}
      act={() => call("konik.v1.Schedules/ResumeSchedule", id)}
    />
  ) : (
    <Action
      key="pause"
      name="Pause"
      obstacle={denial}
      question={`${id.id} skips every time until you resume it. Started runs continue.`}
      act={() => call("konik.v1.Schedules/PauseSchedule", id)}
    />
  );
}

export function Trigger({ of }: { of: ScheduledWfRun }) {
  const overlaps = of.options?.overlap && of.state?.running?.length;
  const busy = overlaps ? "One of its runs has not finished, and the schedule allows no overlap." : undefined;
  return (
    <Action
      name="Trigger"
      obstacle={useRunDenial(of.wfSpecId?.name) ?? busy}
      question={`Starts a run of ${of.wfSpecId?.name} with this schedule's inputs.`}
      isPrimary
      act={() => call("konik.v1.Schedules/TriggerSchedule", of.id ?? {})}
    />
  );
}

export function Backfill({ of }: { of: ScheduledWfRun }) {
  const zone = zoneOf(of);
  const busy = of.state?.backfill?.length ? "Another backfill has times left. Wait for it, or cancel it." : undefined;
  const timestamp = (ms: string) => (ms ? new Date(Number(ms)).toISOString() : undefined);
  return (
    <Action
      name="Backfill"
      question="Starts a run for each scheduled time in the period, one after the other."
      obstacle={useRunDenial(of.wfSpecId?.name) ?? busy}
      initial={{ from: "", to: "" }}
      act={(_, { values: { from, to } }) =>
        call("konik.v1.Schedules/BackfillSchedule", { id: of.id, start: timestamp(from), end: timestamp(to) })
      }
    >
      {({ values, set }) => (
        <div class="fields">
          <TimeField label="From" zone={zone} ms={values.from} set={(from) => set({ from })} isRequired />
          <TimeField label="To" zone={zone} ms={values.to} set={(to) => set({ to })}>
            Inclusive. If it is empty, the period ends now.
          </TimeField>
        </div>
      )}
    </Action>
  );
}

export function CancelBackfill({ of }: { of: ScheduledWfRun }) {
  return (
    <Action
      name="Cancel backfill"
      obstacle={useRunDenial(of.wfSpecId?.name)}
      question="The times whose runs have not started are dropped. The current run continues."
      act={() => call("konik.v1.Schedules/CancelBackfill", of.id ?? {})}
    />
  );
}

export function Delete({ of, done }: { of: ScheduledWfRun; done?: () => void }) {
  const waiting = (of.state?.queued?.length ?? 0) + (of.state?.backfill?.length ?? 0);
  const dropped = waiting ? ` The runs that still wait to start (${waiting}) are dropped.` : "";
  return (
    <Action
      name="Delete"
      obstacle={useRunDenial(of.wfSpecId?.name)}
      question={`${of.wfSpecId?.name} will no longer start by the schedule ${of.id?.id}. Started runs continue.${dropped}`}
      isDangerous
      act={() => call("littlehorse.LittleHorse/DeleteScheduledWfRun", { id: of.id })}
      done={done}
    />
  );
}
