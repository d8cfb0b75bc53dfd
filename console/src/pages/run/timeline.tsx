/** A timeline of the run's steps, with a bar for each attempt, and a row for each repair, restart, switch and agent's call. */

import { useLoaded } from "../../api/hooks";
import { Icon } from "../../components/icons";
import { Panel } from "../../components/layout";
import { mood } from "../../components/status";
import { duration, timeText, took } from "../../components/time";
import type { NodeRun, Repair, TaskRun, WfRun, WfSpec } from "../../contract";
import { described, titled, variableName, what } from "../../graph/labels";
import { KIND_ICONS } from "../../graph/picture";
import { versionOf } from "../workflows/versions";
import { type CheckpointRow, useCheckpoints } from "./checkpoints";
import {
  hasDropped,
  type History,
  itemOf,
  nodeOf,
  positionOf,
  STEPS_MAX,
  stepStatus,
  taskOf,
  threadNumberOf,
} from "./history";
import { attemptsOf } from "./retries";

const TICKS = [0, 0.25, 0.5, 0.75, 1];
const BAR_PERCENT_MIN = 0.5;
/** Each is a request, so only the latest are loaded. */
const CHECKPOINTS_MAX = 200;

/** A step, or with `text` something that has happened at it. */
interface Row {
  step: NodeRun;
  time: string;
  text?: string;
  /** A model or tool call of the step's agent. */
  call?: CheckpointRow;
}

export function Timeline(props: { run: WfRun; spec: WfSpec; history: History; select: (step: NodeRun) => void }) {
  const { run, spec, history } = props;
  const steps = history.latestSteps
    .filter((step) => !step.entrypoint && !step.exit && !(step.runChildWf && isAwaited(step, history)))
    .toSorted((one, other) => Date.parse(one.arrivalTime!) - Date.parse(other.arrivalTime!))
    .slice(-STEPS_MAX);
  const calls = useAgentCalls(steps, history);
  const checkpoints = steps.reduce((sum, step) => sum + (taskOf(step, history)?.totalCheckpoints ?? 0), 0);
  const notes = [
    !history.hasAllSteps && "of the latest steps in the picture",
    calls.size > 0 && checkpoints > CHECKPOINTS_MAX && "with only the latest model and tool calls",
  ];
  const isWhole = history.hasAllSteps && !run.restarts && !hasDropped(history);
  const from = Date.parse(isWhole ? run.startTime! : (steps[0]?.arrivalTime ?? run.startTime!));
  const events = history.latestSteps
    .flatMap((step) => eventsAt(step, spec, history))
    .filter(({ time }) => Date.parse(time) >= from);
  if (steps.length + events.length === 0) return null;
  // A repair and the step that it starts have the same time, so equal times keep the order of the history.
  const order = new Map(history.steps.map((step, index) => [step, index]));
  const rows: Row[] = [...steps.map((step) => ({ step, time: step.arrivalTime! })), ...events];
  rows.sort(
    (one, other) => Date.parse(one.time) - Date.parse(other.time) || order.get(one.step)! - order.get(other.step)!,
  );
  const to = Math.max(run.endTime ? Date.parse(run.endTime) : Date.now(), from + 1);
  const percent = (time: string) => ((Date.parse(time) - from) / (to - from)) * 100;
  const withCalls = (row: Row): Row[] => {
    const own = row.text ? [] : (calls.get(taskOf(row.step, history)?.id?.taskGuid) ?? []);
    return [row, ...own.map((call) => ({ step: row.step, time: call.time!, call }))];
  };
  return (
    <Panel title="Timeline" note={notes.filter(Boolean).join(", ")}>
      <div class="axis" aria-hidden="true">
        <div>
          {TICKS.map((share) => (
            <span>{share ? duration(share * (to - from)) : "0"}</span>
          ))}
        </div>
      </div>
      <ol class="timeline">
        {rows.flatMap(withCalls).map(({ step, time, text, call }, index) => {
          if (call) {
            const start = Math.max(0, percent(time) - ((call.ms ?? 0) / (to - from)) * 100);
            const left = Math.min(start, 100 - BAR_PERCENT_MIN);
            const width = Math.max(BAR_PERCENT_MIN, Math.min(percent(time), 100) - left);
            return (
              <li key={index} class="call">
                <button onClick={() => props.select(step)} title={call.arguments}>
                  <span class="faint">{call.kind}</span> <span>{call.name}</span>
                </button>
                <div class="track">
                  <span class="neutral" style={{ left: `${left}%`, width: `${width}%` }} />
                </div>
                <span class="number">{call.ms && duration(call.ms)}</span>
              </li>
            );
          }
          if (text)
            return (
              <li key={index} class="repair">
                <b title={text}>
                  <Icon name="retry" /> {text}
                </b>
                <div class="track">
                  <span style={{ left: `${Math.min(percent(time), 100)}%` }} />
                </div>
                <span class="number" title={timeText(time)}>
                  {new Date(time).toLocaleTimeString([], { hourCycle: "h23" })}
                </span>
              </li>
            );
          const status = stepStatus(step, spec, history);
          const isAbandoned = status === "ABANDONED";
          const [node, task] = [nodeOf(spec, step), taskOf(step, history)];
          const attempts = task ? (attemptsOf(task).at(-1)?.number ?? 1) : 1;
          const note = [itemOf(step, spec, history), attempts > 1 && `${attempts} attempts`, isAbandoned && "abandoned"]
            .filter(Boolean)
            .join(", ");
          return (
            <li key={`${threadNumberOf(step)}.${positionOf(step)}`} class={isAbandoned ? "abandoned" : ""}>
              <button onClick={() => props.select(step)}>
                <Icon name={KIND_ICONS[what(node ?? {}).kind]} /> <span>{nameOf(step, spec)}</span>{" "}
                <span class="faint">{note}</span>
              </button>
              <div class="track">
                {spansOf(step, status, task).map(({ start, end, status }) => {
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

/** The model and tool calls by the guid of their task. */
function useAgentCalls(steps: NodeRun[], history: History): Map<string | undefined, CheckpointRow[]> {
  const load = useCheckpoints();
  const tasks = steps.map((step) => taskOf(step, history)).filter((task) => task?.totalCheckpoints) as TaskRun[];
  const loadLatest = async () => {
    const calls = new Map<string | undefined, CheckpointRow[]>();
    let left = CHECKPOINTS_MAX;
    for (const task of tasks.toReversed()) {
      const total = task.totalCheckpoints!;
      if (left-- <= 0) break;
      const [last] = await load(task, total - 1, total);
      if (!last?.kind) continue; // It is no agent's.
      const rows = await load(task, Math.max(0, total - left - 1), total);
      left -= rows.length - 1;
      calls.set(
        task.id!.taskGuid,
        rows.filter(({ kind, time }) => time && (kind === "model" || kind === "tool")),
      );
    }
    return calls;
  };
  const changes = tasks.map((task) => `${task.id!.taskGuid}/${task.totalCheckpoints}`).join();
  return useLoaded(loadLatest, [changes]).answer ?? new Map();
}

function nameOf(step: NodeRun, spec: WfSpec): string {
  const node = nodeOf(spec, step);
  return node && (!node.task || node.compensates) ? described(node) : titled(step.nodeName!, node);
}

function eventsAt(step: NodeRun, spec: WfSpec, history: History): Row[] {
  const textOf = ({ kind = "RESCUE", wfSpecId, variables = [], position = 0 }: Repair): string => {
    const earlier = history.steps.find((each) => threadNumberOf(each) === 0 && positionOf(each) === position);
    return {
      RESCUE: "Rescued",
      SKIP: "Skipped",
      RELEASE: "Failed by an operator",
      MIGRATION: `Migrated to version ${versionOf(wfSpecId)}`,
      ASSIGNMENT: `Set ${variables.map((name) => variableName(name, spec)).join(", ")}`,
      REWIND: `Rewound to ${earlier ? nameOf(earlier, spec) : "an earlier step"}`,
    }[kind];
  };
  const rows = (step.repairs ?? []).map((repair) => ({ step, time: repair.time!, text: textOf(repair) }));
  const restartedIn = step.exit?.restartedIn;
  if (restartedIn) rows.push({ step, time: step.arrivalTime!, text: `Restarted in version ${versionOf(restartedIn)}` });
  if (step.switch)
    rows.push({ step, time: step.arrivalTime!, text: `Switched to version ${versionOf(step.wfSpecId)}` });
  return rows;
}

/** Whether another step waits for the child workflow that this step has started. */
function isAwaited(step: NodeRun, history: History): boolean {
  return history.steps.some((each) => each.waitForChildWf?.childWfRunId?.id === step.runChildWf?.childWfRunId?.id);
}

function spansOf(step: NodeRun, status: string, task?: TaskRun): { start: string; end?: string; status: string }[] {
  const attempts = attemptsOf(task ?? {}).filter(({ attempt }) => attempt.startTime);
  if (attempts.length === 0 || task!.attempts!.length === 1)
    return [{ start: step.arrivalTime!, end: step.endTime, status }];
  return attempts.map((each) => ({
    start: each.attempt.startTime!,
    end: each.attempt.endTime,
    status: step.failures && each === attempts.at(-1) ? status : each.status,
  }));
}
