/** Loads what a run has done. The cost is bounded, however many threads and steps the run has. */

import { call, everyPage, NEWEST } from "../../api/calls";
import { failedThread } from "../../api/control";
import { idText } from "../../api/ids";
import { hasFailed, mood, outcome } from "../../components/status";
import type { Failure, FailureEdge, Node, NodeRun, TaskRun, ThreadRun, Variable, WfRun, WfSpec } from "../../contract";
import { className } from "../../graph/labels";
import type { Flow } from "../../graph/model";
import { renamed } from "./renaming";

export const STEPS_MAX = 500;
export const THREADS_AT_ONCE = 5000;
/** Of a long thread, these show how it has reached its loop. */
const FIRST_STEPS = 50;
const PAGE = 1000;
/** Up to this number of threads, one call reads the variables of all. */
const FEW_THREADS = 20;

const UNSEEN_THREADS_MAX = 100;

export interface History {
  /** By number, ascending. */
  threads: Map<number, ThreadRun>;
  hasMoreThreads: boolean;
  droppedHandlers: number;
  /** The thread that the picture shows for each ThreadSpec. */
  shown: Map<string, ThreadRun>;
  /** Ordered by thread and position. Unless `hasAllSteps`, only the shown threads' first, latest and wanted ones. */
  steps: NodeRun[];
  hasAllSteps: boolean;
  /** Those of `steps` that no missing step of their thread follows. */
  latestSteps: NodeRun[];
  /** By guid: the latest, and those of all open steps. */
  tasks: Map<string, TaskRun>;
  variables: Variable[];
  /** The steps and the threads that have failed, and whose failure the workflow has dealt with. */
  caught: Set<NodeRun | ThreadRun>;
  /** The numbers of the threads that hold a failure. */
  held: Set<number>;
  /** The steps that a repair has given up. */
  abandoned: Set<NodeRun>;
}

/** Names a NodeRun within its run. */
export interface StepId {
  thread: number;
  position: number;
}

export interface Wanted {
  /** Thread numbers, the most wanted first. */
  threads: number[];
  threadsMax: number;
  /** They are loaded if their threads are shown, however long ago they were. */
  steps: StepId[];
  /** The steps through which the run's own failure has passed. */
  failurePath?: NodeRun[];
}

export async function historyOf(run: WfRun, spec: WfSpec, flow: Flow, wanted: Wanted): Promise<History> {
  const wfRunId = run.id!;
  const [{ threads, hasMoreThreads }, latest, latestTasks] = await Promise.all([
    threadsOf(run, spec, wanted),
    call("littlehorse.LittleHorse/ListNodeRuns", { wfRunId, limit: STEPS_MAX }, NEWEST),
    call("littlehorse.LittleHorse/ListTaskRuns", { wfRunId, limit: STEPS_MAX }, NEWEST),
  ]);
  const held = (await heldThreads(run, threads, latest.results ?? [])).sort((one, other) => one - other);
  const shown = shownThreads(flow, threads, [...wanted.threads, ...held, failedThread(run) ?? 0]);
  const numbers = [...shown.values()].map(numberOf).sort((one, other) => one - other);
  const needed = [...wanted.steps, ...[...shown.values()].flatMap((thread) => groupOf(thread) ?? [])];
  const [stored, variables] = await Promise.all([
    latest.bookmark
      ? Promise.all(numbers.map((number) => stepsOf(run, number, needed))).then((byThread) => byThread.flat())
      : (latest.results ?? []).toReversed(),
    variablesOf(run, spec, [...shown.values()]),
  ]);
  const steps = await renamed(stored, spec);
  const tasks = new Map((latestTasks.results ?? []).map((task) => [task.id!.taskGuid!, task]));
  const open = steps.filter(isOpen).flatMap((step) => step.task?.taskRunId ?? []);
  const missing = open.filter((id) => !tasks.has(id.taskGuid!));
  for (const task of await found(missing.map((id) => call("littlehorse.LittleHorse/GetTaskRun", id))))
    tasks.set(task.id!.taskGuid!, task);
  const caught = caughtIn(spec, threads, steps, wanted.failurePath ?? []);
  return {
    threads,
    hasMoreThreads,
    droppedHandlers: Number(run.handlersDropped ?? 0),
    shown,
    steps,
    hasAllSteps: !latest.bookmark,
    latestSteps: latest.bookmark ? [...Map.groupBy(steps, threadNumberOf).values()].flatMap(afterLastGap) : steps,
    tasks,
    variables,
    caught,
    held: new Set(held),
    abandoned: abandonedIn(threads, steps),
  };
}

function afterLastGap(steps: NodeRun[]): NodeRun[] {
  return steps.filter((step, index) => positionOf(steps.at(-1)!) - positionOf(step) === steps.length - 1 - index);
}

/** Only a thread's current step tells of a hold, and other branches may have taken many steps since. */
async function heldThreads(run: WfRun, threads: History["threads"], latest: NodeRun[]): Promise<number[]> {
  const held = latest.filter(isHeld).map(threadNumberOf);
  if (held.length >= (run.threadsHeld ?? 0)) return held;
  const seen = new Set(latest.map(threadNumberOf));
  const unseen = [...threads.values()].filter((each) => !each.endTime && !seen.has(numberOf(each)));
  const current = unseen
    .slice(0, UNSEEN_THREADS_MAX)
    .map(({ number, currentNodePosition: position }) =>
      call("littlehorse.LittleHorse/GetNodeRun", { wfRunId: run.id, threadRunNumber: number, position }),
    );
  return [...held, ...(await found(current)).filter(isHeld).map(threadNumberOf)];
}

/** Only the first of consecutive abandoned steps is marked. The branches of an abandoned step are abandoned with it. */
function abandonedIn(threads: History["threads"], steps: NodeRun[]): Set<NodeRun> {
  const [abandoned, ends, places] = [new Set<NodeRun>(), new Map<number, number>(), new Set<string>()];
  for (const step of steps) {
    const number = threadNumberOf(step);
    const { parentThreadId, groupPosition } = threads.get(number) ?? {};
    ends.set(number, Math.max(ends.get(number) ?? 0, step.abandoned?.resumesAt ?? 0));
    if (positionOf(step) >= ends.get(number)! && !places.has(`${parentThreadId}.${groupPosition}`)) continue;
    abandoned.add(step);
    places.add(`${number}.${positionOf(step)}`);
  }
  return abandoned;
}

/** The failure of a branch is caught if that of its group is. A branch comes after the thread that has started it. */
function caughtIn(spec: WfSpec, threads: History["threads"], steps: NodeRun[], fatal: NodeRun[]): History["caught"] {
  const caught: History["caught"] = new Set();
  const branches = Map.groupBy(threads.values(), (each) => `${each.parentThreadId}.${each.groupPosition}`);
  for (const step of steps) {
    const [failure, node] = [step.failures?.at(-1), nodeOf(spec, step)];
    if (!failure || node?.compensates || fatal.some((each) => isSame(each, step))) continue;
    // An edge with a condition leads to the compensations, and not to an `except` clause.
    const edge = failureEdgeOf(spec, step);
    if (!(failure.wasProperlyHandled && !edge?.onlyIf) && !caught.has(threads.get(threadNumberOf(step))!)) continue;
    caught.add(step);
    for (const branch of branches.get(`${threadNumberOf(step)}.${positionOf(step)}`) ?? [])
      if (hasFailed(branch.status)) caught.add(branch);
  }
  return caught;
}

/** A workflow that keeps only its latest steps may delete an object at any time. */
async function found<T>(calls: Promise<T>[]): Promise<T[]> {
  return (await Promise.allSettled(calls)).flatMap((each) => (each.status === "fulfilled" ? [each.value] : []));
}

/** The latest threads, the wanted ones with their ancestors, and those that the WfRun itself lists. */
async function threadsOf(
  run: WfRun,
  spec: WfSpec,
  wanted: Wanted,
): Promise<Pick<History, "threads" | "hasMoreThreads">> {
  const all = [...(run.threadRuns ?? [])];
  let bookmark: string | undefined;
  if (all.length <= (run.greatestThreadrunNumber ?? 0))
    do {
      const page = await call("konik.v1.Runs/ListThreadRuns", { wfRunId: run.id, bookmark, limit: PAGE }, NEWEST);
      all.push(...(page.results ?? []));
      bookmark = page.bookmark;
    } while (bookmark && all.length < wanted.threadsMax);
  const lineages = new Set(bookmark ? wanted.threads : []);
  for (const threadRunNumber of lineages) {
    if (!all.some((thread) => numberOf(thread) === threadRunNumber)) {
      const loading = call("littlehorse.LittleHorse/GetInactiveThreadRun", { wfRunId: run.id, threadRunNumber });
      all.push(...(await found([loading])).map(({ threadRun }) => threadRun!));
    }
    lineages.add(all.find((thread) => numberOf(thread) === threadRunNumber)?.parentThreadId ?? 0);
  }
  all.sort((one, other) => numberOf(one) - numberOf(other));
  return {
    threads: new Map((await renamed(all, spec)).map((thread) => [numberOf(thread), thread])),
    hasMoreThreads: !!bookmark,
  };
}

/** For each ThreadSpec, a thread that the shown thread around it has started. */
function shownThreads(root: Flow, threads: History["threads"], wanted: number[]): History["shown"] {
  const lineage = (number?: number): number[] =>
    number === undefined ? [] : [number, ...lineage(threads.get(number)?.parentThreadId)];
  const preferred = wanted.flatMap(lineage).flatMap((number) => threads.get(number) ?? []);
  const bySpec = Map.groupBy(threads.values(), (thread) => thread.threadSpecName);
  const shown: History["shown"] = new Map();
  const visit = (flow: Flow, thread?: ThreadRun) => {
    if (!thread) return;
    shown.set(flow.thread, thread);
    for (const inner of flow.vertices.flatMap((vertex) => vertex.flows)) {
      const children = (bySpec.get(inner.thread) ?? []).filter((each) => each.parentThreadId === numberOf(thread));
      const latest = children.filter((each) => each.groupPosition === children.at(-1)!.groupPosition);
      const choice =
        preferred.find((each) => children.includes(each)) ??
        latest.find(hasFailedItself) ??
        latest.find((each) => mood(each.status ?? "STARTING") === "busy") ??
        (latest[0]?.groupPosition === undefined ? latest.at(-1) : latest[0]);
      visit(inner, choice);
    }
  };
  visit(root, threads.get(0));
  return shown;
}

async function stepsOf(run: WfRun, threadRunNumber: number, wanted: StepId[]): Promise<NodeRun[]> {
  const request = { wfRunId: run.id, threadRunNumber };
  const latest = await call("littlehorse.LittleHorse/ListNodeRuns", { ...request, limit: STEPS_MAX }, NEWEST);
  const steps = (latest.results ?? []).toReversed();
  if (!latest.bookmark) return steps;
  const first = await call("littlehorse.LittleHorse/ListNodeRuns", { ...request, limit: FIRST_STEPS });
  const byPosition = new Map([...(first.results ?? []), ...steps].map((step) => [positionOf(step), step]));
  const positions = new Set(wanted.filter(({ thread }) => thread === threadRunNumber).map(({ position }) => position));
  const missing = [...positions].filter(
    (position) => !byPosition.has(position) && position >= 0 && position < positionOf(steps[0]!),
  );
  const others = missing.map((position) => call("littlehorse.LittleHorse/GetNodeRun", { ...request, position }));
  return [...byPosition.values(), ...(await found(others))].sort((one, other) => positionOf(one) - positionOf(other));
}

async function variablesOf(run: WfRun, spec: WfSpec, threads: ThreadRun[]): Promise<Variable[]> {
  const wfRunId = run.id!;
  const ids = threads.flatMap((thread) =>
    (spec.threadSpecs?.[thread.threadSpecName!]?.variableDefs ?? []).map(({ varDef }) => ({
      wfRunId,
      threadRunNumber: numberOf(thread),
      name: varDef?.name,
    })),
  );
  if ((run.greatestThreadrunNumber ?? 0) >= FEW_THREADS)
    return found(ids.map((id) => call("littlehorse.LittleHorse/GetVariable", id)));
  const { results = [] } = await everyPage("littlehorse.LittleHorse/ListVariables", { wfRunId });
  return ids.flatMap(({ threadRunNumber, name }) =>
    results.filter(({ id }) => id?.name === name && (id?.threadRunNumber ?? 0) === threadRunNumber),
  );
}

export function numberOf(thread: ThreadRun): number {
  return thread.number ?? 0;
}

export function threadNumberOf(step: NodeRun): number {
  return step.id?.threadRunNumber ?? 0;
}

export function positionOf(step: NodeRun): number {
  return step.id?.position ?? 0;
}

export function stepIdOf(step: NodeRun): StepId {
  return { thread: threadNumberOf(step), position: positionOf(step) };
}

export function stepAt(history: History, id?: StepId): NodeRun | undefined {
  return history.steps.find((step) => threadNumberOf(step) === id?.thread && positionOf(step) === id.position);
}

/** The step that has started a branch. */
export function groupOf({ parentThreadId = 0, groupPosition }: ThreadRun): StepId | undefined {
  return groupPosition ? { thread: parentThreadId, position: groupPosition } : undefined;
}

export function isSame(one: NodeRun, other: NodeRun): boolean {
  const isSameRun = idText(one.id?.wfRunId) === idText(other.id?.wfRunId);
  return isSameRun && threadNumberOf(one) === threadNumberOf(other) && positionOf(one) === positionOf(other);
}

export function isSameFailure(one: Failure | undefined, other: Failure): boolean {
  return !!one && one.failureName === other.failureName && one.place === other.place && one.text === other.text;
}

/** The wait for a child workflow also gets the child's name, from the node that has started it. */
export function nodeOf(spec: WfSpec, step: NodeRun): Node | undefined {
  const nodes = spec.threadSpecs?.[step.threadSpecName ?? ""]?.nodes;
  const node = nodes?.[step.nodeName ?? ""];
  const start = node?.waitForChildWf?.childWfRunSourceNode;
  return start ? { ...node, runChildWf: nodes?.[start]?.runChildWf } : node;
}

/** The first edge that matches the step's failure. */
export function failureEdgeOf(spec: WfSpec, step: NodeRun): FailureEdge | undefined {
  const raised = step.failures?.at(-1)?.classes ?? [];
  return nodeOf(spec, step)?.failureEdges?.find(
    ({ classes }) => classes?.some((each) => raised.includes(each)) ?? true,
  );
}

export function taskOf(step: NodeRun, history: History): TaskRun | undefined {
  return history.tasks.get(step.task?.taskRunId?.taskGuid ?? "");
}

/** Whether `keep_steps` or a restart has deleted a part of the history. */
export function hasDropped({ threads, droppedHandlers }: History): boolean {
  return droppedHandlers > 0 || [...threads.values()].some(({ droppedSteps }) => droppedSteps);
}

export function isHeld({ hold }: NodeRun): boolean {
  return !!hold && (hold.outcome ?? "UNDECIDED") === "UNDECIDED";
}

/** A rewind cancels the current step with a failure that no code can catch. */
export function isRewound(step: NodeRun): boolean {
  return step.failures?.at(-1)?.classes?.[0] === "%Rewound";
}

export function isOpen(step: NodeRun): boolean {
  return !step.endTime && step.status !== "COMPLETED" && !hasFailed(step.status);
}

/** A branch that was aborted because of a sibling has not failed itself. */
export function hasFailedItself(thread: ThreadRun): boolean {
  return hasFailed(thread.status) && thread.failure?.classes?.[0] !== "Aborted";
}

export function threadStatus(thread: ThreadRun, history: History): string {
  if (history.held.has(numberOf(thread))) return "HELD";
  if (hasFailed(thread.status) && !hasFailedItself(thread)) return "CANCELLED";
  return history.caught.has(thread) ? "CAUGHT" : outcome(thread.status, thread.failure?.failureName);
}

export function threadMood(thread: ThreadRun, history: History): string {
  return mood(threadStatus(thread, history));
}

export function stepStatus(step: NodeRun, spec: WfSpec, history: History): string {
  const failure = step.failures?.at(-1);
  if (history.abandoned.has(step) && !nodeOf(spec, step)?.compensates) return "ABANDONED";
  if (!failure) return outcome(step.status);
  if (isHeld(step)) return "HELD";
  if (isRewound(step)) return "ABANDONED";
  if (failure.classes?.[0] === "Aborted") return threadNumberOf(step) > 0 ? "CANCELLED" : "ABORTED";
  if (history.caught.has(step))
    return failure.failureName === "TIMEOUT" || className(failure) === "TimeoutError" ? "TIMED_OUT" : "CAUGHT";
  // A compensation that has failed leaves work to be done, whatever it has raised.
  return nodeOf(spec, step)?.compensates ? "ERROR" : outcome(step.status, failure.failureName);
}

/** "item 3" for a step inside a parallel loop. Items are counted from 1. */
export function itemOf(step: NodeRun, spec: WfSpec, history: History): string | undefined {
  const thread = history.threads.get(threadNumberOf(step));
  const parent = spec.threadSpecs?.[history.threads.get(thread?.parentThreadId ?? -1)?.threadSpecName ?? ""];
  const isItem = Object.values(parent?.nodes ?? {}).some(
    ({ startMultipleThreads: starts }) => starts?.group?.count && starts.threadSpecName === step.threadSpecName,
  );
  return isItem ? `item ${((thread!.groupIndex ?? 0) + 1).toLocaleString()}` : undefined;
}
