/** Reads the queues of all tasks, and decides which of them need attention. */

import { call } from "../../api/calls";
import { useCurrent } from "../../api/hooks";
import type { QueueSelection, QueueSummary, TaskQueue, TaskQueueList } from "../../contract";
import { useIncidents } from "../incidents/counts";

/** A backlog whose oldest call is younger is only a burst. */
const GROWING_AFTER_MS = 10_000;
const STALLED_AFTER_MS = 60_000;
const OLD_AFTER_MS = 15 * 60_000;

export const COUNTS = {
  delayed: "Delayed",
  limited: "Waiting for a limit",
  queued: "Queued",
  running: "Running",
  retrying: "Retrying",
  paused: "Paused",
};

export type Count = keyof typeof COUNTS;

export interface Queue extends QueueSummary {
  task: string;
  name: string;
  /** Why no worker can serve some of its calls, once that is an incident. */
  reason?: string;
}

/** The most urgent comes first. */
const CONDITIONS = ["NO_WORKER", "GROWING", "BEHIND", "PAUSED", undefined] as const;

export function conditionOf(queue: Queue): (typeof CONDITIONS)[number] {
  if (queue.isPaused) return "PAUSED";
  if (queue.reason || (waitingCalls([queue]) && !queue.workers)) return "NO_WORKER";
  const waitedMs = queue.waitingSince ? Date.now() - Date.parse(queue.waitingSince) : 0;
  if (waitedMs > GROWING_AFTER_MS && (queue.growthPerMinute ?? 0) > 0) return "GROWING";
  return waitedMs > (queue.emptyInSeconds ? OLD_AFTER_MS : STALLED_AFTER_MS) ? "BEHIND" : undefined;
}

export function total(queues: Queue[], ...counts: (Count | "waitingJobs")[]): number {
  return queues.flatMap((queue) => counts.map((count) => Number(queue[count] ?? 0))).reduce((a, b) => a + b, 0);
}

export function waitingCalls(queues: Queue[]): number {
  return total(queues, "delayed", "limited", "queued", "retrying", "paused");
}

export function selects({ task, queue }: QueueSelection, candidate: Queue): boolean {
  return (!task || task === candidate.task) && (!queue || queue === candidate.name);
}

export function selectionText({ task, queue }: QueueSelection): string {
  return `${queue ? `the queue ${queue}` : "all queues"} of ${task || "all tasks"}`;
}

export async function readQueues(task?: string) {
  const tasks: TaskQueue[] = [];
  let page: TaskQueueList = {};
  do {
    page = await call("konik.v1.Overview/ListTaskQueues", { task, bookmark: page.bookmark });
    tasks.push(...(page.results ?? []));
  } while (page.bookmark);
  const queues = tasks.flatMap(({ name, queues = [] }) => queues.map((each) => ({ ...each, task: name }) as Queue));
  return { tasks, queues, pauses: page.paused ?? [], isIncomplete: page.incomplete };
}

/** The queues are ordered by their condition, and then by name, so that rows rarely move under the pointer. */
export function useQueues(task?: string) {
  const found = useCurrent(() => readQueues(task), [task]);
  const incidents = useIncidents("").answer?.results ?? [];
  const reasonOf = (queue: Queue) => incidents.find(({ unserved }) => unserved && selects(unserved, queue))?.pattern;
  const queues = (found.answer?.queues ?? [])
    .map((each): Queue => ({ ...each, reason: each.queued && reasonOf(each) }))
    .toSorted((one, two) => CONDITIONS.indexOf(conditionOf(one)) - CONDITIONS.indexOf(conditionOf(two)));
  return { ...found, queues };
}
