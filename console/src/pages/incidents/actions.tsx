/** Bulk actions on the runs of an incident. */

import { call } from "../../api/calls";
import { useDenial, useRepairDenial } from "../../api/permissions";
import { lateEventOf, webhookOf } from "../../api/specs";
import { Action } from "../../components/dialog";
import { runsText } from "../../components/run_link";
import type { BulkJob, Incident } from "../../contract";
import type { Verb } from "../jobs";
import { Move } from "../queues/actions";
import { confirmedRuns } from "./counts";

interface Props {
  of: Incident;
  started: (job: BulkJob) => void;
}

/** With `isComplete`, it also offers the actions that are rarely used. */
export function Actions({ of: incident, started, isComplete }: Props & { isComplete?: boolean }) {
  const { id, wfSpecName, step, state = "FAILED", wfRuns } = incident;
  const runDenial = useDenial("ACL_WORKFLOW", "RUN", wfSpecName);
  const repairDenial = useRepairDenial(wfSpecName);
  const denial = runDenial ?? repairDenial;
  const includeWaiting = incident.unserved && true;
  const resolve = (action: Verb) => async (reason: string) =>
    started(
      await call("konik.v1.Runs/ResolveIncident", { ...confirmedRuns(incident), action, reason, includeWaiting }),
    );
  const webhook = webhookOf(wfSpecName);
  const event = lateEventOf(wfSpecName);
  if (webhook || event) {
    const members = `${Number(wfRuns).toLocaleString()} of the ${webhook ? `deliveries to ${webhook}` : `late events ${event}`}`;
    return (
      <>
        <Action
          name="Rescue"
          question={`${members} will be ${webhook ? "read by the current code, and sent again" : "offered to any run for a day"}.`}
          obstacle={runDenial}
          hasReason
          act={resolve("RESCUE")}
          isPrimary={isComplete}
        />
        <Action
          name="Dismiss"
          question={`${members} will leave this incident. Their ${webhook ? "bodies" : "contents"} will be deleted.`}
          obstacle={runDenial}
          hasReason
          act={resolve("ABORT")}
          isDangerous
        />
      </>
    );
  }
  const runs = `${runsText(wfRuns)} of ${wfSpecName}`;
  const abort = (
    <Action
      name={includeWaiting ? "Abort the waiting runs" : "Abort"}
      question={`${runs} will compensate and end.${includeWaiting ? " Nothing has failed: a worker could still run them." : ""}`}
      obstacle={runDenial}
      hasReason
      act={resolve("ABORT")}
      isDangerous
    />
  );
  if (state === "STUCK")
    return (
      <>
        {incident.unserved && (
          <Move
            from={incident.unserved}
            request={{ id, wfSpecName }}
            subject={() => `The queued calls of ${runs}`}
            obstacle={denial}
            started={started}
          />
        )}
        {Number(incident.rescuable ?? 0) > 0 && (
          <Action
            name="Rescue"
            question={
              incident.step?.kind === "FORM"
                ? `${runs} will send a new link to the form's guest.`
                : `${runs} will leave this incident, and continue unchanged. Repair the reported loss first.`
            }
            obstacle={runDenial}
            hasReason
            act={resolve("RESCUE")}
          />
        )}
        {abort}
      </>
    );
  if (state === "RETRYING")
    return (
      <>
        <Action
          name="Rescue"
          question={`${runs} will make the next attempt at ${step?.label} without waiting for the backoff.`}
          obstacle={runDenial}
          hasReason
          act={resolve("RESCUE")}
          isPrimary={isComplete}
        />
        {abort}
      </>
    );
  const isUndo = step?.isFailedCompensation;
  const obstacle = (isUndo ? denial : runDenial) ?? obstacleToRescue(incident);
  const hopeless = Number(wfRuns) - Number(incident.rescuable ?? 0);
  const exception = hopeless > 0 ? ` ${hopeless.toLocaleString()} of them cannot be rescued, and will be refused.` : "";
  return (
    <>
      <Action
        name="Rescue"
        question={`${runs} will repeat ${step?.label}${isUndo ? ", and keep their status" : " and continue"}.${exception}`}
        obstacle={obstacle}
        hasReason
        act={resolve("RESCUE")}
        isPrimary={isComplete}
      />
      {isComplete && !isUndo && (
        <Action
          name="Skip the step"
          question={`${runs} will continue as if ${step?.label} had returned nothing.`}
          obstacle={state === "HELD" && step?.kind === "CHILD_WORKFLOW" ? runDenial : obstacle}
          hasReason
          act={resolve("SKIP")}
        />
      )}
      {state === "HELD" ? (
        <>
          <Action
            name="Fail"
            question={`${runs} will run their finally blocks and compensations, and end with the error.`}
            obstacle={denial}
            hasReason
            act={resolve("FAIL")}
            isDangerous
          />
          {isComplete && abort}
        </>
      ) : (
        <Action
          name="Dismiss"
          question={`${runs} will leave this incident. Each keeps its status and its history.`}
          obstacle={isUndo ? denial : runDenial}
          hasReason
          act={resolve("ABORT")}
          isDangerous={!incident.isBusinessError}
        />
      )}
    </>
  );
}

function obstacleToRescue({ rescuable, isBusinessError, step }: Incident): string | undefined {
  if (Number(rescuable ?? 0) > 0) return undefined;
  if (isBusinessError) return "A business error is an outcome of the workflow, and cannot be rescued.";
  if (step?.isFailedCompensation)
    return "The compensation could not start. Undo its step by hand, and dismiss the runs.";
  return "The workflow's own code has raised the error or has reacted to it, so there is no step to repeat. Deploy a fix and migrate the runs, or rewind them.";
}
