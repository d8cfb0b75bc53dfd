/** The colour and the note of each vertex in the picture of a run. */

import { mood, statusText } from "../../components/status";
import { Elapsed, Relative, took } from "../../components/time";
import type { NodeRun, WfSpec } from "../../contract";
import { className } from "../../graph/labels";
import { type Flow, flowsIn, type Vertex } from "../../graph/model";
import type { Mark } from "../../graph/picture";
import {
  type History,
  isOpen,
  itemOf,
  nodeOf,
  numberOf,
  stepStatus,
  taskOf,
  threadMood,
  threadStatus,
} from "./history";
import { itemsOf } from "./items";
import type { Progress } from "./progress";
import { currentAttempt, isRetrying } from "./retries";
import { endOf } from "./waits";

export function marksOf(root: Flow, spec: WfSpec, history: History, progress: Progress): Map<string, Mark> {
  const markOf = (vertex: Vertex): Mark => {
    const steps = progress.steps.get(vertex.id) ?? [];
    const inner = history.shown.get(vertex.flows[0]?.thread ?? "");
    if (steps.length === 0 && inner) {
      const count = itemsOf(vertex, history).length;
      const note = count > 1 && `${count.toLocaleString()} threads`;
      return { mood: threadMood(inner, history), status: statusText(threadStatus(inner, history)), note };
    }
    if (steps.length === 0 && !progress.passed.has(vertex.id)) return {};
    if (vertex.kind === "undo" && steps.length === 0) return { note: "registered", status: "registered" };
    if (steps.length === 0) return { mood: "good" };
    // Of several compensations, one that has failed matters most.
    const last = (vertex.kind === "undo" && steps.find((each) => each.failures?.length)) || steps.at(-1)!;
    const task = taskOf(last, history);
    const isRetried = isOpen(last) && isRetrying(task);
    const times = vertex.kind === "code" ? 1 : steps.filter((each) => each.nodeName !== vertex.nodes[1]).length;
    const item =
      inner && itemOf(history.steps.find((each) => each.id?.threadRunNumber === inner.number) ?? {}, spec, history);
    const badge = times > 1 ? `${times.toLocaleString()}×` : undefined;
    const isHeldInside = isOpen(last) && !!inner && history.held.has(numberOf(inner));
    const status = isRetried ? "RETRYING" : isHeldInside ? "HELD" : stepStatus(last, spec, history);
    return {
      mood: mood(status),
      status: [badge, statusText(status)].filter(Boolean).join(", "),
      note: isRetried ? currentAttempt(task) : noteOf(last, status, spec),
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

function noteOf(step: NodeRun, status: string, spec: WfSpec) {
  const group = step.startMultipleThreads?.group;
  if (group) return `${(group.completed ?? 0).toLocaleString()} of ${(group.count ?? 0).toLocaleString()} done`;
  if (["CANCELLED", "ABANDONED", "ABORTED", "TERMINATED", "TIMED_OUT"].includes(status)) return statusText(status);
  const failure = step.failures?.at(-1);
  if (failure) return failure.classes ? className(failure) : "failed";
  if (!isOpen(step)) return took(step.arrivalTime, step.endTime ?? step.arrivalTime);
  const end = endOf(step, nodeOf(spec, step) ?? {});
  return end ? (
    <>
      ends <Relative of={end} />
    </>
  ) : (
    <Elapsed from={step.arrivalTime} />
  );
}
