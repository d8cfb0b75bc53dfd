/** Maps a run's steps onto the vertices and edges of its flow. */

import { isTask } from "../../api/specs";
import type { NodeRun, WfSpec } from "../../contract";
import { type Edge, edgeId, type Flow, flowsIn, isPassive, type Vertex, vertexOfLine } from "../../graph/model";
import { failureEdgeOf, type History, isSameFailure, nodeOf, numberOf, positionOf, threadNumberOf } from "./history";

export interface Progress {
  /** The NodeRuns of each vertex, by its id, oldest first. */
  steps: Map<string, NodeRun[]>;
  /** The vertices that the run has certainly passed, and the edges that it has certainly taken. */
  passed: Set<string>;
  taken: Set<string>;
}

export function progressOf(root: Flow, spec: WfSpec, history: History): Progress {
  const progress: Progress = { steps: new Map(), passed: new Set(), taken: new Set() };
  const byThread = Map.groupBy(history.steps, threadNumberOf);
  for (const flow of flowsIn(root)) {
    const thread = history.shown.get(flow.thread);
    if (thread) trace(flow, spec, byThread.get(numberOf(thread)) ?? [], history, progress);
  }
  if (isTask(spec.id?.name) && progress.steps.size > 0) passEnds(root, history, progress);
  for (const vertex of flowsIn(root).flatMap(({ vertices }) => vertices.filter(({ kind }) => kind === "undo"))) {
    const steps = history.steps.filter((step) => vertex.compensations?.includes(nodeOf(spec, step)!));
    if (steps.length > 0) progress.steps.set(vertex.id, [...(progress.steps.get(vertex.id) ?? []), ...steps]);
  }
  return progress;
}

/** A task that starts by itself usually has no NodeRun for its start, and none for its end. */
function passEnds({ edges }: Flow, history: History, progress: Progress): void {
  const isCompleted = history.threads.get(0)?.status === "COMPLETED";
  for (const edge of edges.filter(({ to }) => isCompleted || progress.steps.has(to))) {
    progress.taken.add(edgeId(edge));
    progress.passed.add(edge.from).add(edge.to);
  }
}

/** The vertex of a flow that stands for the step. A program has several, and its failure or its log names the line. */
function vertexOf(flow: Flow, spec: WfSpec, step: NodeRun, steps: NodeRun[]): Vertex | undefined {
  if (step.threadSpecName !== flow.thread) return undefined;
  const node = nodeOf(spec, step);
  const failure = step.failures?.at(-1);
  if (node?.nop?.program === undefined) return flow.vertices.find(({ nodes }) => nodes.includes(step.nodeName!));
  const vertex = vertexOfLine(flow, step.nodeName!, node, failure?.place ?? step.logs?.[0]?.place);
  const isCause = (other: NodeRun) => !other.entrypoint && isSameFailure(other.failures?.at(-1), failure!);
  // A step's vertex shows the code on its line only if that has failed by itself, and not by raising a step's failure.
  return vertex?.kind === "code" || (failure && !steps.some(isCause)) ? vertex : undefined;
}

function trace(flow: Flow, spec: WfSpec, steps: NodeRun[], history: History, progress: Progress): void {
  const routes = new Routes(flow);
  const take = (edge: Edge) => (progress.taken.add(edgeId(edge)), progress.passed.add(edge.to));
  let last: { vertex: Vertex; step: NodeRun } | undefined;
  steps.forEach((step, index) => {
    if (index > 0 && positionOf(steps[index - 1]!) + 1 !== positionOf(step)) last = undefined;
    const vertex = vertexOf(flow, spec, step, steps);
    // A switch visits the entrypoint, but the run does not start again. Its way to the switch was in other code.
    if (step.switch) return void (last = undefined);
    // A continuation only says where the thread goes after a repair.
    if (!vertex || step.continuation) return;
    if (!progress.steps.get(vertex.id)?.push(step)) progress.steps.set(vertex.id, [step]);
    if (history.abandoned.has(step)) return;
    progress.passed.add(vertex.id);
    const isSecondHalf = step.nodeName === vertex.nodes[1] || (!!step.entrypoint && vertex === last?.vertex);
    const handler = last?.step.failures?.length ? (failureEdgeOf(spec, last.step)?.sinkNodeName ?? "") : undefined;
    if (last && !isSecondHalf) routes.between(last.vertex, vertex, handler).forEach(take);
    last = { vertex, step };
  });
  // The threads of LittleHorse's builder are frames that no NodeRun stands for.
  for (const edge of flow.edges) {
    const inner = routes.vertices.get(edge.to)!;
    const hasFailed = progress.steps.get(edge.from)?.some((step) => step.failures?.length || step.waitForThreads);
    const hasRun = inner.nodes.length === 0 && history.shown.has(inner.flows[0]?.thread ?? "");
    if (hasRun && progress.passed.has(edge.from) && (edge.kind === "start" || hasFailed)) take(edge);
  }
}

/** Programs usually leave no NodeRun, so the way between two steps has to be inferred. */
class Routes {
  readonly vertices: Map<string, Vertex>;
  private readonly leaving: Map<string, Edge[]>;
  private readonly known = new Map<string, Edge[]>();

  constructor(flow: Flow) {
    this.vertices = new Map(flow.vertices.map((vertex) => [vertex.id, vertex]));
    this.leaving = Map.groupBy(flow.edges, (edge) => edge.from);
  }

  /**
   * The edges that are on every way from one step to the next. A way without a further exception is preferred. If the
   * first step has failed, `handler` is the node that has caught that, or empty if it is not known.
   */
  between(from: Vertex, to: Vertex, handler?: string): Edge[] {
    const key = JSON.stringify([from.id, to.id, handler]);
    const leaving = this.leaving.get(from.id) ?? [];
    const catches = handler === undefined ? [] : leaving.filter((edge) => this.isCatch(edge));
    const known = catches.filter((edge) => this.vertices.get(edge.to)!.nodes.includes(handler!));
    const starts = [known, catches].find((each) => each.length > 0) ?? leaving.filter((edge) => edge.kind === "next");
    if (!this.known.has(key))
      this.known.set(key, this.certain(starts, to, false) ?? this.certain(starts, to, true) ?? []);
    return this.known.get(key)!;
  }

  /** After a handler of LittleHorse's builder, the thread continues on its ordinary edge instead. */
  private isCatch(edge: Edge): boolean {
    return edge.kind === "failure" && this.vertices.get(edge.to)!.shape === "clause";
  }

  private certain(starts: Edge[], to: Vertex, mayRaise: boolean): Edge[] | undefined {
    const way = this.search(starts, to, mayRaise);
    return way?.filter((edge) => !this.search(starts, to, mayRaise, edge));
  }

  private search(starts: Edge[], to: Vertex, mayRaise: boolean, without?: Edge): Edge[] | undefined {
    const ways = starts.map((edge) => [edge]);
    const seen = new Set<string>();
    for (const way of ways) {
      const edge = way.at(-1)!;
      if (edge === without || seen.has(edge.to)) continue;
      if (edge.to === to.id) return way;
      seen.add(edge.to);
      if (!isPassive(this.vertices.get(edge.to)!)) continue;
      for (const next of this.leaving.get(edge.to) ?? [])
        if (mayRaise || next.kind === "next") ways.push([...way, next]);
    }
    return undefined;
  }
}
