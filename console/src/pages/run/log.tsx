/** The lines that a workflow has written with Python's `logging`. */

import { Panel } from "../../components/layout";
import { Time } from "../../components/time";
import type { LogLine, NodeRun, ThreadRun } from "../../contract";
import type { History } from "./history";

const LINES_MAX = 500;
const WARNING = 30;
const LEVELS: Record<number, string> = { 10: "DEBUG", 20: "INFO", 30: "WARNING", 40: "ERROR", 50: "CRITICAL" };

/** By time. Within one timestamp, the lines of a branch come where its group stands in the parent thread. */
function order(step: NodeRun, threads: ThreadRun[]): number[] {
  const path = (number = 0): number[] => {
    const thread = threads.find((each) => each.number === number);
    return thread ? [...path(thread.parentThreadId), thread.groupPosition ?? 0, number] : [];
  };
  return [Date.parse(step.arrivalTime!), ...path(step.id?.threadRunNumber), step.id?.position ?? 0];
}

function compare(one: number[], other: number[]): number {
  return one.map((part, index) => part - (other[index] ?? 0)).find(Boolean) ?? 0;
}

/** `total` counts the lines of all steps, also of those that are not loaded. */
export function Log({ history, total = 0 }: { history: History; total?: number }) {
  const threads = [...history.threads.values()];
  const lines = history.latestSteps
    .filter((step) => step.logs?.length)
    .toSorted((one, other) => compare(order(one, threads), order(other, threads)))
    .flatMap(linesOf);
  const shown = lines.slice(-LINES_MAX);
  const all = Math.max(total, lines.length);
  if (all === 0) return null;
  const part = `${shown.length.toLocaleString()} of ${all.toLocaleString()} lines, from the latest steps`;
  return (
    <Panel title="Log" note={shown.length < all && `${part}. Select the code in the picture to see the others.`}>
      {shown.length > 0 && <Lines of={shown} />}
    </Panel>
  );
}

export function linesOf({ logs = [], arrivalTime }: NodeRun): (LogLine & { time?: string })[] {
  return logs.map((line) => ({ time: arrivalTime, ...line }));
}

export function Lines({ of: lines }: { of: ReturnType<typeof linesOf> }) {
  return (
    <ol class="entries" tabIndex={0}>
      {lines.map(({ time, level = 0, text, place }) => (
        <li>
          <Time of={time} /> <b class={level >= WARNING ? "trouble" : "faint"}>{LEVELS[level] ?? `Level ${level}`}</b>{" "}
          {text} <span class="faint">{place}</span>
        </li>
      ))}
    </ol>
  );
}
