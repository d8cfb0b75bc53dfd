/** The failure that a run holds, and what an operator can decide. */

import { call } from "../../api/calls";
import { useRepairDenial, useRunDenial } from "../../api/permissions";
import { Action } from "../../components/dialog";
import { Icon } from "../../components/icons";
import { Deadline } from "../../components/time";
import type { WfRun, WfSpec } from "../../contract";
import { described } from "../../graph/labels";
import { Raised } from "./failure";
import { type History, isHeld, itemOf, nodeOf, threadNumberOf } from "./history";
import { useRetrial } from "./retrial";

const OWN_CODE =
  "The workflow's own code has raised the error, so there is no step. Deploy a fix and migrate the run, or rewind it.";

export function Held({ run, spec, history }: { run: WfRun; spec: WfSpec; history: History }) {
  const [wfRunId, count = 1] = [run.id, run.threadsHeld];
  const denial = useRepairDenial(run.wfSpecId?.name);
  const step = history.steps.find(isHeld);
  const [node, failure] = [step && nodeOf(spec, step), step?.failures?.at(-1)];
  const isCode = !!step?.entrypoint;
  const hasLostResult = !!step?.task?.taskRunId && failure?.classes?.[0] === "UnreadableResult";
  const runDenial = useRunDenial(run.wfSpecId?.name);
  const retrial = useRetrial(isCode && count === 1 ? run : undefined);
  const where = [node && !isCode ? described(node) : "the workflow's code", step && itemOf(step, spec, history)];
  const rescue = (threadRunNumber: number, skipCurrentNode: boolean) => (reason: string) =>
    call("littlehorse.LittleHorse/RescueThreadRun", { wfRunId, threadRunNumber, skipCurrentNode, reason });
  return (
    <section class="callout bad" aria-label="Why it is held">
      <Icon name="pause" />
      <div>
        <h2>{failure ? <Raised of={failure} /> : "A branch has failed"}</h2>
        {step && (
          <p>
            In {where.filter(Boolean).join(", ")}. The run is held until <Deadline of={step.hold?.until} />, and then
            fails.
          </p>
        )}
        {hasLostResult && (
          <p>
            The task has done its work. Rescue runs it again, with the same idempotency key. To supply the result
            instead, run <code>konik rescue RUN --result JSON</code>.
          </p>
        )}
        {count > 1 && <p>{count.toLocaleString()} branches are held.</p>}
        <div class="actions">
          <Action
            name="Rescue"
            question={
              isCode
                ? "The code since the last step runs again, with the variables that you have set."
                : `${count > 1 ? "Each held step" : "The step"} is repeated as the same call, and the run continues. Fix the cause first.`
            }
            hasReason
            obstacle={runDenial ?? retrial.obstacle}
            isIncomplete={retrial.isLoading}
            act={rescue(0, false)}
            isPrimary
          />
          <Action
            name="Skip the step"
            question="The run continues as if the step had returned None."
            obstacle={runDenial ?? (isCode ? OWN_CODE : undefined)}
            hasReason
            act={rescue(step ? threadNumberOf(step) : 0, true)}
          />
          <Action
            name="Fail"
            question="The error takes its course now: finally blocks and compensations run, and the run ends."
            obstacle={denial}
            hasReason
            act={(reason) => call("konik.v1.Runs/FailWfRun", { wfRunId, reason })}
            isDangerous
          />
        </div>
      </div>
    </section>
  );
}
