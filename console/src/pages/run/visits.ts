/** When a run was at each vertex, over its whole history. The cluster sends only positions and times, in pages. */

import { useRef } from "preact/hooks";
import { call } from "../../api/calls";
import { type Known, useLoaded } from "../../api/hooks";
import type { NodeVisits, VisitList, WfRun, WfSpec } from "../../contract";
import { type Flow, type Vertex, vertexOfNode } from "../../graph/model";
import type { StepId } from "./history";
import { renamed } from "./renaming";

/** A reading is followed by a pause of so many times its duration, so that a long live run keeps no node busy. */
const PAUSE_FACTOR = 4;
const PAGES_MAX = 500;

export interface Visit extends StepId {
  /** A child workflow that is awaited at once has two NodeRuns. `position` is that of the wait, and this of the start. */
  firstPosition: number;
  arrivalMs: number;
  /** Absent while the step is open. */
  endMs?: number;
  hasFailed: boolean;
}

export interface Visits {
  /** By the id of the vertex. Each list is ordered by thread and position. */
  byVertex: Map<string, Visit[]>;
  /** Whether the history is too long to be read to its end. */
  isCapped: boolean;
  logLines: number;
  /** The first steps that repairs have given up. */
  abandonments: StepId[];
}

/** `tick` changes whenever a branch may have moved, which the WfRun does not tell. */
export function useVisits(run: WfRun, spec: WfSpec, flow: Flow, tick: number): Known<Visits> {
  const pause = useRef<Promise<unknown>>(undefined);
  const load = async () => {
    await pause.current;
    const start = performance.now();
    const visits = await visitsOf(run, spec, flow);
    pause.current = new Promise((resume) => setTimeout(resume, PAUSE_FACTOR * (performance.now() - start)));
    return visits;
  };
  return useLoaded(load, [JSON.stringify(run), flow, run.greatestThreadrunNumber && tick]);
}

async function visitsOf(run: WfRun, spec: WfSpec, flow: Flow): Promise<Visits> {
  const pages: VisitList[] = [];
  do pages.push(await call("konik.v1.Runs/ListVisits", { wfRunId: run.id, bookmark: pages.at(-1)?.bookmark }));
  while (pages.at(-1)!.bookmark && pages.length < PAGES_MAX);
  const nodes = await renamed(
    pages.flatMap(({ results = [] }) => results),
    spec,
  );
  const byVertex: Visits["byVertex"] = new Map();
  for (const [vertex, own] of Map.groupBy(nodes, (node) => vertexOfNode(flow, spec, node, node.place))) {
    // Code on a step's line is no visit to that step.
    const visited = own.filter(({ place }) => !place || vertex?.kind === "code");
    if (vertex && visited.length > 0) byVertex.set(vertex.id, visitsAt(vertex, visited));
  }
  return {
    byVertex,
    isCapped: !!pages.at(-1)!.bookmark,
    logLines: pages.reduce((sum, { logLines = 0 }) => sum + logLines, 0),
    abandonments: pages
      .flatMap(({ abandonments = [] }) => abandonments)
      .map(({ threadRunNumber = 0, position = 0 }) => ({ thread: threadRunNumber, position })),
  };
}

function visitsAt(vertex: Vertex, nodes: NodeVisits[]): Visit[] {
  const rows = nodes.flatMap((node) =>
    node.positions!.map((position, index) => ({
      thread: node.threadRunNumbers![index]!,
      position,
      firstPosition: position,
      arrivalMs: Number(node.arrivalMs![index]),
      endMs: Number(node.endMs![index]) || undefined,
      hasFailed: node.hasFailed![index]!,
      isWait: node.nodeName === vertex.nodes[1],
    })),
  );
  rows.sort((one, other) => one.thread - other.thread || one.position - other.position);
  const visits: Visit[] = [];
  for (const { isWait, ...visit } of rows) {
    const start = isWait && visits.at(-1)?.thread === visit.thread ? visits.pop() : undefined;
    visits.push(start ? { ...visit, firstPosition: start.firstPosition, arrivalMs: start.arrivalMs } : visit);
  }
  return visits;
}

/** The index of the visit to which the step belongs, or -1. */
export function indexOf(visits: Visit[], { thread, position }: StepId): number {
  return visits.findIndex(
    (visit) => visit.thread === thread && visit.firstPosition <= position && position <= visit.position,
  );
}

/** A visit that is open lasts until `nowMs`. */
export function msOf({ arrivalMs, endMs }: Visit, nowMs: number): number {
  return Math.max(0, (endMs ?? nowMs) - arrivalMs);
}

export function slowestOf(visits: Visit[], nowMs: number): Visit {
  return visits.reduce((slowest, visit) => (msOf(visit, nowMs) > msOf(slowest, nowMs) ? visit : slowest));
}

/** Concurrent visits count once, as in the times of a workflow. */
export function totalMsOf(visits: Visit[], nowMs: number): number {
  let totalMs = 0;
  let coveredMs = 0;
  for (const visit of visits.toSorted((one, other) => one.arrivalMs - other.arrivalMs)) {
    const endMs = Math.max(coveredMs, visit.arrivalMs + msOf(visit, nowMs));
    totalMs += endMs - Math.max(coveredMs, visit.arrivalMs);
    coveredMs = endMs;
  }
  return totalMs;
}
