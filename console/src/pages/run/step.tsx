/** The executions of the selected step, with their inputs, attempts and results. */

import { call } from "../../api/calls";
import { useLoaded, useTask } from "../../api/hooks";
import { isPublishedMasked, isReceivedMasked } from "../../api/masking";
import { hasCode } from "../../api/specs";
import { Fact, Facts } from "../../components/layout";
import { mood, Status } from "../../components/status";
import { Deadline, Elapsed, Time } from "../../components/time";
import { Value } from "../../components/values";
import type { NodeRun, WfRun, WfSpec } from "../../contract";
import { withoutNodeNames } from "../../graph/labels";
import { link } from "../../routes";
import { formLink } from "../forms/parts";
import { Rewind } from "../repairs/rewind";
import { useRunTarget } from "../repairs/target";
import { Checkpoints } from "./checkpoints";
import { ChildFacts } from "./child";
import { Raised } from "./failure";
import { type History, isRewound, itemOf, positionOf, stepStatus, taskOf, threadNumberOf } from "./history";
import { Lines, linesOf } from "./log";
import { attemptsOf, errorOf, type Numbered } from "./retries";
import { VariablesAtStep } from "./variables";

const AT_ONCE = 3;

interface Shown {
  run: WfRun;
  spec: WfSpec;
  history: History;
}

/** With a `chosen` one, only that is shown. Otherwise the `first` one is, and then the latest others. */
export function Executions(
  props: Shown & {
    steps: NodeRun[];
    first?: NodeRun;
    chosen?: NodeRun;
    isOpened: boolean;
    titleOf: (step: NodeRun) => string | undefined;
  },
) {
  const { steps, first, chosen, isOpened, titleOf, ...shown } = props;
  const listed = chosen ? [chosen] : [...new Set([first ?? [], steps.toReversed()].flat())].slice(0, AT_ONCE);
  return listed.map((step, index) => (
    <Execution
      key={`${threadNumberOf(step)}.${positionOf(step)}`}
      {...shown}
      step={step}
      title={titleOf(step)}
      isChosen={isOpened && index === 0}
    />
  ));
}

function Execution(props: Shown & { step: NodeRun; title?: string; isChosen: boolean }) {
  const { run, spec, history, step, title, isChosen } = props;
  const [loaded, status] = [taskOf(step, history), stepStatus(step, spec, history)];
  const fetched = useTask(loaded ? undefined : step);
  const task = loaded ?? fetched;
  const failure = step.failures?.at(-1);
  const form = step.userTask?.userTaskRunId;
  const { correlationKey, maskCorrelationKey } = step.externalEvent ?? {};
  return (
    <article class={step.failures && mood(status) !== "bad" ? "harmless" : ""}>
      {title && <h3>{[title, itemOf(step, spec, history)].filter(Boolean).join(", ")}</h3>}
      <p class="summary">
        <Status of={status} /> <Time of={step.arrivalTime} />{" "}
        <span class="faint">
          <Elapsed from={step.arrivalTime} to={step.endTime} />
        </span>
      </p>
      {!task && !isRewound(step) && (failure?.classes ?? step.errorMessage) && (
        <p class="trouble">{failure?.classes ? <Raised of={failure} /> : withoutNodeNames(step.errorMessage!)}</p>
      )}
      <Facts>
        {step.sleep && (
          <Fact name="Until">
            <Deadline of={step.sleep.maturationTime} />
          </Fact>
        )}
        {(step.timeout ?? step.deadline) && (
          <Fact name="Time limit">
            <Deadline of={step.timeout ?? step.deadline} />
          </Fact>
        )}
        {correlationKey && (
          <Fact name="Key">
            <Value of={{ str: correlationKey }} masked={maskCorrelationKey} />
          </Fact>
        )}
        {step.sendEvent?.correlationKey !== undefined && <Fact name="To the key">{step.sendEvent.correlationKey}</Fact>}
        {step.sendEvent?.wfRunId && (
          <Fact name="To the run">
            <a href={link("runs", step.sendEvent.wfRunId)}>{step.sendEvent.wfRunId}</a>
          </Fact>
        )}
        {(step.externalEvent?.externalEventId ?? step.throwEvent?.workflowEventId) && !run.erasure && (
          <Content step={step} isRunMasked={run.masked} />
        )}
        {(step.runChildWf ?? step.waitForChildWf) && <ChildFacts step={step} spec={spec} history={history} />}
        {form && (
          <Fact name="Form">
            <a href={formLink(form)}>Open the form</a>
          </Fact>
        )}
        {task?.inputVariables?.map((given) => (
          <Fact name={given.varName ?? ""}>
            <Value of={given.value} masked={given.masked} />
          </Fact>
        ))}
      </Facts>
      {step.logs && <Lines of={linesOf(step)} />}
      {hasCode(spec) && !run.erasure && <VariablesAtStep step={step} spec={spec} isWanted={isChosen} />}
      {hasCode(spec) && !run.erasure && !step.entrypoint && !step.exit && status !== "ABANDONED" && (
        <RewindToStep run={run} spec={spec} step={step} />
      )}
      {task && <Checkpoints task={task} />}
      {task &&
        attemptsOf(task)
          .toReversed()
          .map((each) => <Attempt key={each.number} {...each} />)}
    </article>
  );
}

function RewindToStep({ run, spec, step }: { run: WfRun; spec: WfSpec; step: NodeRun }) {
  const target = useRunTarget(run, spec);
  const isInBranch = threadNumberOf(step) > 0;
  const obstacle = isInBranch
    ? "This step is in a branch or a handler. Rewind to the block around it, or to an earlier step."
    : target.obstacle;
  return (
    <div class="actions">
      <Rewind name="Rewind to this step" target={{ ...target, obstacle }} to={{ position: positionOf(step) }} />
    </div>
  );
}

/** The content of the event that a step has received or published. */
function Content({ step, isRunMasked }: { step: NodeRun; isRunMasked?: boolean }) {
  const [received, published] = [step.externalEvent?.externalEventId, step.throwEvent?.workflowEventId];
  const { answer } = useLoaded(
    async () =>
      received
        ? Promise.all([
            call("littlehorse.LittleHorse/GetExternalEvent", received),
            isReceivedMasked(received.externalEventDefId?.name),
          ])
        : Promise.all([
            call("littlehorse.LittleHorse/GetWorkflowEvent", published!),
            isPublishedMasked(published!.workflowEventDefId?.name),
          ]),
    [],
  );
  if (!answer) return null;
  const [event, isMasked] = answer;
  return (
    <Fact name="Content">
      <Value of={event.content} masked={isMasked || isRunMasked} />
    </Fact>
  );
}

function Attempt({ attempt, number, status }: Numbered) {
  const error = errorOf(attempt);
  return (
    <div class="attempt">
      <p class="summary">
        <b>Attempt {number.toLocaleString()}</b> <Status of={status === "TASK_EXCEPTION" ? "BUSINESS_ERROR" : status} />{" "}
        <span class="faint">{attempt.startTime && <Elapsed from={attempt.startTime} to={attempt.endTime} />}</span>
      </p>
      {attempt.status === "TASK_PENDING" && attempt.dueTime && (
        <p>
          Starts at <Deadline of={attempt.dueTime} />
        </p>
      )}
      {attempt.output && <Value of={attempt.output} masked={attempt.maskedValue} />}
      {error && <p class={status === "POSTPONED" ? "detail" : "trouble"}>{error}</p>}
      {attempt.taskWorkerId && <p class="detail">Worker {attempt.taskWorkerId}</p>}
      {attempt.logOutput?.str && (
        <details>
          <summary>Log</summary>
          <pre tabIndex={0}>{attempt.logOutput.str}</pre>
        </details>
      )}
    </div>
  );
}
