/** A timeline of the run's steps, with a bar for each attempt of a task. */

import { Icon } from "../../components/icons";
import { Panel } from "../../components/layout";
import { mood } from "../../components/status";
import { duration, took } from "../../components/time";
import type { NodeRun, TaskRun, WfRun, WfSpec } from "../../contract";
import { described, titled, what } from "../../graph/labels";
import { KIND_ICONS } from "../../graph/picture";
import { type History, itemOf, nodeOf, positionOf, STEPS_MAX, stepStatus, taskOf, threadNumberOf } from "./history";
import { attemptsOf } from "./retries";

const TICKS = [0, 0.25, 0.5, 0.75, 1];
const BAR_PERCENT_MIN = 0.5;

export function Timeline(props: { run: WfRun; spec: WfSpec; history: History; select: (step: NodeRun) => void }) {
  const { run, spec, history } = props;
  const steps = history.steps
    .filter((step) => !step.entrypoint && !step.exit && !(step.runChildWf && isAwaited(step, history)))
    .toSorted((one, other) => Date.parse(one.arrivalTime!) - Date.parse(other.arrivalTime!))
    .slice(-STEPS_MAX);
  if (steps.length === 0) return null;
  const from = Date.parse(history.hasAllSteps ? run.startTime! : steps[0]!.arrivalTime!);
  const to = Math.max(run.endTime ? Date.parse(run.endTime) : Date.now(), from + 1);
  const percent = (time: string) => ((Date.parse(time) - from) / (to - from)) * 100;
  return (
    <Panel title="Timeline" note={!history.hasAllSteps && "of the latest steps in the picture"}>
      <div class="axis" aria-hidden="true">
        <div>
          {TICKS.map((share) => (
            <span>{share ? duration(share * (to - from)) : "0"}</span>
          ))}
        </div>
      </div>
      <ol class="timeline">
        {steps.map((step) => {
          const [node, task] = [nodeOf(spec, step), taskOf(step, history)];
          const attempts = task ? (attemptsOf(task).at(-1)?.number ?? 1) : 1;
          const note = [itemOf(step, spec, history), attempts > 1 && `${attempts} attempts`].filter(Boolean).join(", ");
          return (
            <li key={`${threadNumberOf(step)}.${positionOf(step)}`}>
              <button onClick={() => props.select(step)}>
                <Icon name={KIND_ICONS[what(node ?? {}).kind]} />{" "}
                {node && (!node.task || node.compensates) ? described(node) : titled(step.nodeName!, node)}{" "}
                <span class="faint">{note}</span>
              </button>
              <div class="track">
                {spansOf(step, stepStatus(step, spec, history), task).map(({ start, end, status }) => {
                  const left = Math.min(percent(start), 100 - BAR_PERCENT_MIN);
                  const width = Math.max(BAR_PERCENT_MIN, (end ? percent(end) : 100) - left);
                  return <span class={mood(status)} style={{ left: `${left}%`, width: `${width}%` }} />;
                })}
              </div>
              <span class="number">{took(step.arrivalTime, step.endTime ?? run.endTime)}</span>
            </li>
          );
        })}
      </ol>
    </Panel>
  );
}

/** Whether another step waits for the child workflow that this step has started. */
function isAwaited(step: NodeRun, history: History): boolean {
  return history.steps.some((each) => each.waitForChildWf?.childWfRunId?.id === step.runChildWf?.childWfRunId?.id);
}

function spansOf(step: NodeRun, status: string, task?: TaskRun): { start: string; end?: string; status: string }[] {
  const attempts = (task?.attempts ?? []).filter((attempt) => attempt.startTime);
  if (attempts.length === 0 || task!.attempts!.length === 1)
    return [{ start: step.arrivalTime!, end: step.endTime, status }];
  return attempts.map((attempt) => ({
    start: attempt.startTime!,
    end: attempt.endTime,
    status: step.failures && attempt === attempts.at(-1) ? status : (attempt.status ?? "TASK_SCHEDULED"),
  }));
}
