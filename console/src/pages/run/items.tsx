/** The threads that a frame stands for: one square for each, which shows that thread in the picture. */

import { statusText } from "../../components/status";
import type { ThreadRun } from "../../contract";
import type { Vertex } from "../../graph/model";
import { useQuery } from "../../routes";
import { groupOf, hasFailedItself, type History, numberOf, stepAt, threadMood, threadStatus } from "./history";

/** The threads of the frame's first flow that were started together with the one in the picture. */
export function itemsOf(frame: Vertex, history: History): ThreadRun[] {
  const shown = history.shown.get(frame.flows[0]?.thread ?? "");
  return [...history.threads.values()].filter(
    (each) =>
      each.threadSpecName === shown?.threadSpecName &&
      each.parentThreadId === shown?.parentThreadId &&
      each.groupPosition === shown?.groupPosition,
  );
}

export function Items(props: {
  frame: Vertex;
  history: History;
  show: (thread: number) => void;
  loadMore: () => void;
}) {
  const { frame, history } = props;
  const [query, filter] = useQuery<{ "failed-items": boolean }>({ "failed-items": false });
  const items = itemsOf(frame, history);
  const shown = history.shown.get(frame.flows[0]?.thread ?? "");
  if (!shown || frame.flows.length > 1) return null;
  const group = stepAt(history, groupOf(shown))?.startMultipleThreads?.group;
  const count = group?.count ?? items.length;
  const cells = items.map((thread, index) => ({ thread, place: (group ? (thread.groupIndex ?? 0) : index) + 1 }));
  const states = [...Map.groupBy(items, (each) => threadStatus(each, history))];
  const queued = count - (group ? (group.started ?? 0) : count);
  const isFailed = (thread: ThreadRun) => hasFailedItself(thread) || history.held.has(numberOf(thread));
  const canFilter = states.length > 1 && items.some(isFailed);
  const onlyFailed = canFilter && query["failed-items"];
  const isPartial = history.hasMoreThreads && (!group || items.length < count - queued);
  // The squares are one stop of the tab key, and the arrow keys move between them.
  const onKeyDown = (event: KeyboardEvent) => {
    const cell = event.target as HTMLElement;
    const next = { ArrowRight: cell.nextElementSibling, ArrowLeft: cell.previousElementSibling }[event.key];
    if (next instanceof HTMLElement) next.focus();
  };
  return (
    <div role="group" aria-label="Items">
      <h3>
        {isPartial && !group && "At least "}
        {count.toLocaleString()} {count === 1 ? "item" : "items"}
      </h3>
      <p class="legend">
        {isPartial && <span>Of the loaded ones:</span>}
        {states.map(([status, threads]) => (
          <span>
            <span class={`dot ${threadMood(threads[0]!, history)}`} />
            {threads.length.toLocaleString()} {statusText(status)}{" "}
          </span>
        ))}
        {queued > 0 && (
          <span>
            {queued.toLocaleString()} {isPartial && "others "}not started
          </span>
        )}
      </p>
      {canFilter && (
        <label class="check">
          <input type="checkbox" checked={onlyFailed} onChange={() => filter({ "failed-items": !onlyFailed })} /> Only
          failed items
        </label>
      )}
      <div class="items" onKeyDown={onKeyDown}>
        {cells
          .filter(({ thread }) => !onlyFailed || isFailed(thread))
          .map(({ thread, place }, index) => (
            <button
              key={thread.number}
              class={threadMood(thread, history)}
              title={`Item ${place.toLocaleString()}, ${statusText(threadStatus(thread, history))}`}
              aria-pressed={thread === shown}
              tabIndex={index === 0 ? 0 : -1}
              onClick={() => props.show(numberOf(thread))}
            />
          ))}
      </div>
      {isPartial && (
        <p>
          {items.length.toLocaleString()} are loaded.{" "}
          <button class="small" onClick={props.loadMore}>
            Load more
          </button>
        </p>
      )}
    </div>
  );
}
