/**
 * A workflow as its author would draw it. A WfSpec's graph has nodes that only the engine needs, and one ThreadSpec for
 * each branch; a `Flow` has neither.
 */

import type { Node, NodeRun, WfSpec } from "../contract";
import type { Kind } from "./labels";
import type { Line } from "./source";

/**
 * `decision` is an `if` or a loop's heading, and `junction` a fork without a statement. `clause` starts an `except` or
 * `finally` block. `frame` holds the flows of other threads. `hidden` is in the model, but is not drawn.
 */
export type Shape = "step" | "code" | "decision" | "junction" | "clause" | "frame" | "terminal" | "hidden";

export interface Vertex {
  id: string;
  shape: Shape;
  kind: Kind;
  title: string;
  lines: Line[];
  /** The name of its ThreadSpec. */
  thread: string;
  /** The names of the nodes that it stands for. Each NodeRun of the first one is an execution. */
  nodes: string[];
  /** Empty unless it is a frame. */
  flows: Flow[];
  /** For an `undo` call: the nodes that make its call, in its own thread and in those around it. */
  compensations?: Node[];
}

export interface Edge {
  from: string;
  to: string;
  label: string;
  /** `start` leads to a thread that runs concurrently. */
  kind: "next" | "failure" | "start";
}

/** The vertices of one ThreadSpec, its start first. */
export interface Flow {
  thread: string;
  vertices: Vertex[];
  edges: Edge[];
}

export type NodeName = Pick<NodeRun, "threadSpecName" | "nodeName">;

export function edgeId({ from, to, kind }: Edge): string {
  return JSON.stringify([from, to, kind]);
}

/** The flow, followed by all flows inside it. */
export function flowsIn(flow: Flow): Flow[] {
  return [flow, ...flow.vertices.flatMap((vertex) => vertex.flows.flatMap(flowsIn))];
}

/** Whether threads pass the vertex without leaving a NodeRun there. */
export function isPassive({ kind }: Vertex): boolean {
  return kind === "code" || kind === "undo";
}

/**
 * The vertex of a program's line. A line with a step, such as `charge(120 // n)`, has only that step's vertex, and
 * code that raises an exception again is at the exception's first line. A helper's line may have several vertices.
 */
export function vertexOfLine({ vertices }: Flow, name: string, node?: Node, place?: string): Vertex | undefined {
  const candidates = vertices.filter(({ lines }) => lines.some((line) => line.place === place));
  const following = node?.outgoingEdges?.map(({ sinkNodeName }) => sinkNodeName) ?? [];
  return (
    candidates.find(({ nodes }) => nodes.includes(name)) ??
    candidates.find(({ nodes }) => following.includes(nodes[0])) ??
    candidates[0]
  );
}

/** The vertex of a step, or of the program's line at `place`. */
export function vertexOfNode(root: Flow, spec: WfSpec, at: NodeName, place?: string): Vertex | undefined {
  const { threadSpecName = "", nodeName = "" } = at;
  const node = spec.threadSpecs?.[threadSpecName]?.nodes?.[nodeName];
  const flows = flowsIn(root);
  if (node?.compensates)
    return flows.flatMap(({ vertices }) => vertices).find(({ compensations }) => compensations?.includes(node));
  const flow = flows.find(({ thread }) => thread === threadSpecName);
  const ofLine = flow && node?.nop?.program !== undefined ? vertexOfLine(flow, nodeName, node, place) : undefined;
  return ofLine ?? flow?.vertices.find(({ nodes }) => nodes.includes(nodeName));
}
