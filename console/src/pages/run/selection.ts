/** What the user has selected on a run's page. It is in the address. */

import { useQuery } from "../../routes";
import { type StepId, THREADS_AT_ONCE } from "./history";

/** Each frame shows one thread, so few are needed. */
const ITEMS_MAX = 16;
const DEFAULTS = { step: "", execution: "", items: "", threads: "" };

export function useSelection() {
  const [query, change] = useQuery(DEFAULTS);
  const [, thread, position] = /^(\d{1,9})\.(\d{1,9})$/.exec(query.execution) ?? [];
  const items =
    query.items
      .match(/\d{1,9}/g)
      ?.map(Number)
      .slice(0, ITEMS_MAX) ?? [];
  const threadsMax = Math.max(THREADS_AT_ONCE, Number(query.threads) || 0);
  const withItem = (first: number) => [...new Set([first, ...items])].filter(Boolean).slice(0, ITEMS_MAX).join(".");
  return {
    /** The id of a vertex. It is empty if an execution is selected, or nothing. */
    vertex: query.step,
    execution: thread ? { thread: Number(thread), position: Number(position) } : undefined,
    /** The numbers of the threads that the picture should show, the most wanted first. */
    items,
    threadsMax,
    select: (vertex: string) => change({ step: vertex, execution: "" }),
    open: (step: StepId) =>
      change({ step: "", execution: `${step.thread}.${step.position}`, items: withItem(step.thread) }),
    show: (frame: string, item: number) => change({ step: frame, execution: "", items: withItem(item) }),
    loadMore: () => change({ threads: String(threadsMax * 2) }),
  };
}
