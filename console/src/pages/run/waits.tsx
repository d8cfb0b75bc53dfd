/** What a run waits for, and until when. */

import type { ComponentChildren } from "preact";
import { call } from "../../api/calls";
import { useLoaded } from "../../api/hooks";
import { idText } from "../../api/ids";
import { Icon } from "../../components/icons";
import { Deadline, Elapsed, words } from "../../components/time";
import { plain } from "../../components/values";
import type { Node, NodeRun, TaskRun, WfRun, WfSpec } from "../../contract";
import { expression, what } from "../../graph/labels";
import { KIND_ICONS } from "../../graph/picture";
import { link } from "../../routes";
import { assigneeOf, formLink } from "../forms/parts";
import { type History, isOpen, itemOf, nodeOf, numberOf, taskOf, threadNumberOf } from "./history";
import { awaitsPermit, PermitWait } from "./permits";
import { attemptsOf, currentAttempt, errorOf, isRetrying } from "./retries";
import { SendAwaited } from "./sending";

/** The open steps of the threads in the picture. A group is left out while one of its branches says more. */
export function openSteps(history: History): NodeRun[] {
  const shown = new Set([...history.shown.values()].map(numberOf));
  const open = history.steps.filter((step) => isOpen(step) && shown.has(threadNumberOf(step)));
  const parents = new Set(
    [...open.map(threadNumberOf), ...history.held].map((each) => history.threads.get(each)?.parentThreadId),
  );
  return open.filter((step) => !(step.startMultipleThreads?.group && parents.has(threadNumberOf(step))));
}

export function Waits({ run, spec, history }: { run: WfRun; spec: WfSpec; history: History }) {
  const steps = run.isDelayed ? [] : openSteps(history);
  const isPaused = run.status === "HALTED" || run.status === "HALTING";
  if (run.endTime || (steps.length === 0 && !isPaused && !run.isDelayed)) return null;
  return (
    <section aria-label="Waiting for">
      {isPaused && (
        <div class="callout still">
          <Icon name="pause" />
          <p>
            <b>The run is paused.</b> No further step starts until it is resumed.
          </p>
        </div>
      )}
      {run.isDelayed && (
        <div class="callout neutral">
          <Icon name="clock" />
          <p>
            <b>The run is delayed</b> until <Deadline of={run.delayedUntil} />. Abort it to cancel it.
          </p>
        </div>
      )}
      {steps.map((step) => {
        const [node, task] = [nodeOf(spec, step) ?? {}, taskOf(step, history)];
        const where = [itemOf(step, spec, history), node.places?.[0]].filter(Boolean).join(", ");
        return (
          <div
            key={`${threadNumberOf(step)}.${step.id?.position}`}
            class={`callout ${isRetrying(task) ? "still" : "busy"}`}
          >
            <Icon name={isRetrying(task) ? "retry" : KIND_ICONS[what(node).kind]} />
            <div>
              <Wait step={step} node={node} task={task} />
              {node.externalEvent && (
                <div class="actions">
                  <SendAwaited step={step} name={node.externalEvent.externalEventDefId!.name!} />
                </div>
              )}
            </div>
            <span class="faint">{where}</span>
          </div>
        );
      })}
    </section>
  );
}

/** The timestamp at which an open step ends by itself, if there is one. */
export function endOf(step: NodeRun, node: Node): string | undefined {
  const seconds = node.externalEvent?.timeoutSeconds?.literalValue;
  const expiry = seconds && new Date(Date.parse(step.arrivalTime!) + Number(plain(seconds)) * 1000).toJSON();
  const ends = [step.sleep?.maturationTime, step.timeout, step.deadline, expiry].filter((each) => !!each) as string[];
  return ends.sort((one, other) => Date.parse(one) - Date.parse(other))[0];
}

function Wait({ step, node, task }: { step: NodeRun; node: Node; task?: TaskRun }) {
  const end = endOf(step, node);
  const formId = step.userTask?.userTaskRunId;
  const form = useLoaded(async () => formId && call("littlehorse.LittleHorse/GetUserTaskRun", formId), [step]).answer;
  const due = form?.dueTime && !(end && Date.parse(end) === Date.parse(form.dueTime)) ? form.dueTime : undefined;
  if (awaitsPermit(step, task)) return <PermitWait step={step} task={task} end={end} />;
  if (node.task) return <TaskWait name={task?.taskDefId?.name ?? what(node).name} task={task} end={end} />;
  const computed = node.externalEvent?.timeoutSeconds;
  const hasTimer = node.userTask?.actions?.some((action) => action.cancel);
  return (
    <p>
      <b>{subject(step, node)}</b>
      {form && <>, from {assigneeOf(form)}</>}
      {due && (
        <>
          , due at <Deadline of={due} />
        </>
      )}
      {end ? (
        <>
          {end === step.sleep?.maturationTime ? ", until" : ". Times out at"} <Deadline of={end} />.
        </>
      ) : computed ? (
        `. Times out after ${expression(computed)} seconds.`
      ) : hasTimer ? (
        `. It is cancelled after ${delayOfCancellation(node)}.`
      ) : due ? (
        "."
      ) : (
        ", with no time limit."
      )}
      {step.cancellation && " It is being cancelled."}
    </p>
  );
}

function delayOfCancellation(node: Node): string {
  const delay = node.userTask?.actions?.find((action) => action.cancel)?.delaySeconds;
  return delay?.literalValue ? words(Number(plain(delay.literalValue)) * 1000) : `${expression(delay)} seconds`;
}

function subject(step: NodeRun, node: Node): ComponentChildren {
  const { name } = what(node);
  const [child, form] = [step.waitForChildWf?.childWfRunId, step.userTask?.userTaskRunId];
  if (step.sleep) {
    const ms = Date.parse(step.sleep.maturationTime!) - Date.parse(step.arrivalTime!);
    return `Sleeps for ${words(Math.max(0, Math.round(ms / 1000) * 1000), 2)}`;
  }
  if (node.externalEvent) {
    const { correlationKey: key, maskCorrelationKey: isMasked } = step.externalEvent ?? {};
    return `Waits for the event ${name}${key && !isMasked ? ` with the key ${key}` : ""}`;
  }
  if (node.sendEvent) return `Waits until the event ${name} is stored`;
  if (form)
    return (
      <>
        Waits for the form <a href={formLink(form)}>{name}</a>
      </>
    );
  if (child)
    return (
      <>
        Waits for the child workflow <a href={link("runs", idText(child))}>{name}</a>
      </>
    );
  return node.startMultipleThreads ? "Waits for its branches" : `Waits ${name || "to continue"}`;
}

function TaskWait({ name, task, end }: { name: string; task?: TaskRun; end?: string }) {
  if (!task)
    return (
      <p>
        <b>Waits for the task {name}</b>
      </p>
    );
  const { status, dueTime, startTime, scheduleTime, completionDeadline } = task.attempts?.at(-1) ?? {};
  const limit =
    completionDeadline ?? (startTime && new Date(Date.parse(startTime) + (task.timeoutSeconds ?? 0) * 1000).toJSON());
  const queue = task.queue ?? "default";
  const doing = completionDeadline
    ? "waits to be completed from outside"
    : isRetrying(task)
      ? "is being retried"
      : status === "TASK_RUNNING"
        ? "is running"
        : "waits for a worker";
  return (
    <>
      <p>
        <b>
          The task {name} {doing}
        </b>
        : {currentAttempt(task)}
        {task.unlimitedRetries && ", with no maximum,"}{" "}
        {status === "TASK_PENDING" ? (
          dueTime ? (
            <>
              starts at <Deadline of={dueTime} />
            </>
          ) : (
            "starts after its backoff"
          )
        ) : status === "TASK_RUNNING" ? (
          <>
            times out at <Deadline of={limit} />
          </>
        ) : (
          <>
            has been queued for <Elapsed from={scheduleTime} />
            {" in the queue "}
            <a href={link("queues", name, queue)}>{queue}</a>
            {!!task.taskDefRevision && `, and needs a worker with revision ${task.taskDefRevision} of the task`}
          </>
        )}
        .{task.cancelled && " It has been told to stop."}
        {end && (
          <>
            {" "}
            The step times out at <Deadline of={end} />.
          </>
        )}
      </p>
      {isRetrying(task) && (
        <p>
          {attemptsOf(task).at(-2)?.status === "POSTPONED" ? (
            errorOf(task.attempts!.at(-2)!)
          ) : (
            <>
              Last error: <span class="trouble">{errorOf(task.attempts!.at(-2)!)}</span>
            </>
          )}
        </p>
      )}
    </>
  );
}
