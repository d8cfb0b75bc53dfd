/** Why a run has failed: the original cause, the step at which it began, and the outcome of the compensations. */

import { call, NEWEST } from "../../api/calls";
import { hasPythonFailure } from "../../api/control";
import { useTask } from "../../api/hooks";
import { idText } from "../../api/ids";
import { useRepairDenial } from "../../api/permissions";
import { Action } from "../../components/dialog";
import { Icon } from "../../components/icons";
import { mood, outcome, Status } from "../../components/status";
import type { Failure, NodeRun, WfRun, WfSpec } from "../../contract";
import { className, described, titled, withoutNodeNames } from "../../graph/labels";
import { link } from "../../routes";
import { type History, isSameFailure, itemOf, nodeOf } from "./history";

const STEPS_SEARCHED = 500;

/** What a `timeout` block raises for the step that it has cancelled. */
const BLOCK_TIMED_OUT = "the block did not finish before its timeout";

/** The steps through which a failure has passed, from thread 0 to the step at which it began. */
export async function failurePath(run: WfRun): Promise<NodeRun[]> {
  const path: NodeRun[] = [];
  let [wfRunId, threadRunNumber] = [run.id, 0];
  const handler = run.threadRuns?.find(
    ({ number, failure }) =>
      !!number && number === run.threadRuns![0]!.failedHandler && isSameFailure(failure, run.failure ?? {}),
  );
  while (hasPythonFailure(run)) {
    const request = { wfRunId, threadRunNumber, limit: STEPS_SEARCHED };
    const latest = await call("littlehorse.LittleHorse/ListNodeRuns", request, NEWEST).catch(() => undefined);
    const step = whereRaised(run.failure!, latest?.results ?? []);
    if (!step) break;
    path.push(step);
    const [branch, child] = [step.startMultipleThreads?.group?.decidingThread, step.waitForChildWf?.childWfRunId];
    if (handler && path.length === 1) threadRunNumber = handler.number!;
    else if (branch !== undefined) threadRunNumber = branch;
    else if (child) [wfRunId, threadRunNumber] = [child, 0];
    else break;
  }
  return path;
}

/** The latest step with this failure or its cause. Otherwise the program that raised it, perhaps again. */
function whereRaised(failure: Failure, latestFirst: NodeRun[]): NodeRun | undefined {
  const matching = latestFirst.filter((step) => {
    const own = step.failures?.at(-1);
    if (own?.classes?.[0] === "DeadlineReached" && failure.text === BLOCK_TIMED_OUT) return true;
    return isSameFailure(own, failure);
  });
  const step = matching.find((each) => !each.entrypoint);
  return step ?? (failure.cause && whereRaised(failure.cause, latestFirst)) ?? matching[0];
}

/** A failure as Python prints its last line, with its place. */
export function Raised({ of }: { of: Failure }) {
  const whole = (of.classes?.length ? of.text : (of.text ?? of.message)) ?? "";
  // The text of a business error starts with its name, which would repeat its class.
  const text = `${whole}: `.startsWith(`${of.failureName}: `) ? whole.slice(of.failureName!.length + 2) : whole;
  return (
    <>
      {className(of)}
      {text && `: ${withoutNodeNames(text)}`} {of.place && <span class="faint">{of.place}</span>}
    </>
  );
}

/** `failed` is the step at which the failure began, which may be one of a child workflow. */
export function Why(props: { run: WfRun; spec: WfSpec; history: History; failed?: NodeRun }) {
  const { run, spec, history, failed } = props;
  const attempt = useTask(failed)?.attempts?.at(-1);
  const failedIn = idText(failed?.id?.wfRunId);
  const isOwn = failedIn === idText(run.id);
  const node = isOwn ? nodeOf(spec, failed!) : undefined;
  const last = failed?.failures?.at(-1);
  const title = failed && (failed.entrypoint ? "the code" : node ? described(node) : titled(failed.nodeName!));
  const item = isOwn && itemOf(failed!, spec, history);
  const message = attempt?.error?.message ?? attempt?.exception?.message ?? last?.message;
  const tone = mood(outcome(run.status, run.failure?.failureName));
  return (
    <section class={`callout ${tone}`} aria-label={tone === "bad" ? "Why it failed" : "Why it ended"}>
      <Icon name={tone === "bad" ? "incidents" : "cross"} />
      <div>
        <h2>{run.failure ? <Raised of={run.failure} /> : (last?.failureName ?? "The run has failed")}</h2>
        {!run.failure && <p>{withoutNodeNames(message ?? run.threadRuns?.[0]?.errorMessage ?? "")}</p>}
        {causesOf(run.failure ?? {}).map((cause) => (
          <p>
            Caused by <Raised of={cause} />
          </p>
        ))}
        {failed && (!failed.entrypoint || !isOwn || item) && (
          <p>
            In {title}
            {item && `, ${item}`}
            {!isOwn && (
              <>
                , of the child workflow <a href={link("runs", failedIn)}>{failed.wfSpecId?.name}</a>
              </>
            )}
          </p>
        )}
        {attempt?.logOutput?.str && (
          <details>
            <summary>The worker's log</summary>
            <pre tabIndex={0}>{attempt.logOutput.str}</pre>
          </details>
        )}
      </div>
    </section>
  );
}

function causesOf({ cause }: Failure): Failure[] {
  return cause ? [cause, ...causesOf(cause)] : [];
}

/** Failed compensations come first, because each leaves something to be undone by hand. */
export function Compensations({ run }: { run: WfRun }) {
  const { compensations = [], compensationsSucceeded = 0, compensationsFailed = 0 } = run;
  const denial = useRepairDenial(run.wfSpecId?.name);
  if (compensations.length === 0) return null;
  const settled = "They have been dismissed, or could not start. Undo their steps by hand.";
  return (
    <section class={`callout ${compensationsFailed > 0 ? "bad" : "neutral"}`} aria-label="Compensations">
      <Icon name="undo" />
      <details open={compensationsFailed > 0}>
        <summary>
          <b>Compensations</b>: {compensationsSucceeded.toLocaleString()} succeeded,{" "}
          {compensationsFailed.toLocaleString()} failed
          {compensations.length < compensationsSucceeded + compensationsFailed &&
            `. The list has ${compensations.length.toLocaleString()} of them.`}
        </summary>
        <ul class="entries" tabIndex={0}>
          {compensations
            .toSorted((one, other) => Number(!!one.succeeded) - Number(!!other.succeeded))
            .map((each) => (
              <li>
                <Status of={each.succeeded ? "COMPLETED" : "FAILED"} /> {each.taskName}{" "}
                {each.failure && (
                  <span class="trouble">
                    <Raised of={each.failure} />
                  </span>
                )}
              </li>
            ))}
        </ul>
        {compensationsFailed > 0 && (
          <div class="actions">
            <Action
              name="Rescue compensations"
              question="Each failed compensation is repeated as the same call. The run keeps its status."
              obstacle={run.compensationsUnresolved ? denial : settled}
              hasReason
              act={(reason) => call("konik.v1.Runs/RetryCompensations", { wfRunId: run.id, reason })}
            />
          </div>
        )}
      </details>
    </section>
  );
}
