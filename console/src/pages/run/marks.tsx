/** The colour and the note of each vertex in the picture of a run. */

import { mood, statusText } from "../../components/status";
import { Elapsed, Relative, took } from "../../components/time";
import type { NodeRun, WfSpec } from "../../contract";
import { className } from "../../graph/labels";
import { type Flow, flowsIn, type Vertex } from "../../graph/model";
import type { Mark } from "../../graph/picture";
import {
  groupOf,
  hasDropped,
  type History,
  isOpen,
  itemOf,
  nodeOf,
  numberOf,
  stepAt,
  stepStatus,
  taskOf,
  threadMood,
  threadStatus,
} from "./history";
import { itemsOf } from "./items";
import type { Progress } from "./progress";
import { currentAttempt, isRetrying } from "./retries";
import type { Visits } from "./visits";
import { endOf } from "./waits";

/** The colour is that of the shown thread, and the count is of the whole run. */
export function marksOf(
  root: Flow,
  spec: WfSpec,
  history: History,
  progress: Progress,
  visits?: Visits,
): Map<string, Mark> {
  const markOf = (vertex: Vertex): Mark => {
    const steps = progress.steps.get(vertex.id) ?? [];
    const inner = history.shown.get(vertex.flows[0]?.thread ?? "");
    // Code leaves a NodeRun only if it logs or fails, so its visits are not how often it has run.
    const times = vertex.kind === "code" ? 0 : (visits?.byVertex.get(vertex.id)?.length ?? 0);
    const isCounted = times > 1 || (times === 1 && steps.length === 0 && vertex.shape === "step");
    const badge = isCounted
      ? `${hasDropped(history) || visits!.isCapped ? "≥ " : ""}${times.toLocaleString()}×`
      : undefined;
    if (steps.length === 0 && badge) return { status: badge, badges: <span class="neutral">{badge}</span> };
    if (steps.length === 0 && inner) {
      const count = itemsOf(vertex, history).length;
      const isPartial = history.hasMoreThreads || hasDropped(history);
      const note = count > 1 && `${isPartial ? "≥ " : ""}${count.toLocaleString()} threads`;
      return { mood: threadMood(inner, history), status: statusText(threadStatus(inner, history)), note };
    }
    if (steps.length === 0 && !progress.passed.has(vertex.id)) return {};
    if (vertex.kind === "undo" && steps.length === 0) return { note: "registered", status: "registered" };
    if (steps.length === 0) return { mood: "good" };
    const last = shownStep(vertex, steps, history)!;
    const task = taskOf(last, history);
    const isRetried = isOpen(last) && isRetrying(task);
    const item =
      inner && itemOf(history.steps.find((each) => each.id?.threadRunNumber === inner.number) ?? {}, spec, history);
    const isHeldInside = isOpen(last) && !!inner && history.held.has(numberOf(inner));
    const status = isRetried ? "RETRYING" : isHeldInside ? "HELD" : stepStatus(last, spec, history);
    return {
      mood: mood(status),
      status: [badge, statusText(status)].filter(Boolean).join(", "),
      note: isRetried ? currentAttempt(task) : noteOf(last, status, spec, times > 1),
      failedAt: mood(status) === "bad" ? failedPlace(vertex, last) : undefined,
      badges: (badge ?? item) && (
        <>
          {item && <span class="neutral">showing {item}</span>}
          {badge && <span class="neutral">{badge}</span>}
        </>
      ),
    };
  };
  return new Map(flowsIn(root).flatMap((flow) => flow.vertices.map((vertex) => [vertex.id, markOf(vertex)])));
}

/** The execution that colours a vertex: a failed compensation, the group of the shown branch, or else the latest. */
export function shownStep(vertex: Vertex, steps: NodeRun[], history: History): NodeRun | undefined {
  if (vertex.kind === "undo") return steps.find((step) => step.failures?.length) ?? steps.at(-1);
  const branch = history.shown.get(vertex.flows[0]?.thread ?? "");
  const latest = steps.at(-1);
  // The latest group may have no branches, and code on the group's line may have failed since.
  return (latest?.startMultipleThreads?.group?.started && branch && stepAt(history, groupOf(branch))) || latest;
}

/** A step has one line. Its failure may have the place of a branch's or a child's code. */
function failedPlace({ kind, lines }: Vertex, step: NodeRun): string | undefined {
  return kind === "code" ? step.failures?.at(-1)?.place : lines[0]?.place;
}

function noteOf(step: NodeRun, status: string, spec: WfSpec, isRepeated: boolean) {
  const group = step.startMultipleThreads?.group;
  if (group) return `${(group.completed ?? 0).toLocaleString()} of ${(group.count ?? 0).toLocaleString()} done`;
  if (["CANCELLED", "ABANDONED", "ABORTED", "TERMINATED", "TIMED_OUT"].includes(status)) return statusText(status);
  const failure = step.failures?.at(-1);
  if (failure) return failure.classes ? className(failure) : "failed";
  if (!isOpen(step)) return `${isRepeated ? "last " : ""}${took(step.arrivalTime, step.endTime ?? step.arrivalTime)}`;
  const end = endOf(step, nodeOf(spec, step) ?? {});
  return end ? (
    <>
      ends <Relative of={end} />
    </>
  ) : (
    <Elapsed from={step.arrivalTime} />
  );
}
