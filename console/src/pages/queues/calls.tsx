/** The unfinished calls of a queue or a worker, oldest first. */

import { useState } from "preact/hooks";
import { call } from "../../api/calls";
import { useCurrent } from "../../api/hooks";
import { idText } from "../../api/ids";
import { Empty, Trouble } from "../../components/layout";
import { RunLinkById } from "../../components/run_link";
import { statusText } from "../../components/status";
import { Elapsed, Time } from "../../components/time";
import type { ListCallsRequest, OpenCall } from "../../contract";
import { link } from "../../routes";

const PAGE_CALLS = 25;

/** The cluster ends a page early if it has skipped many calls of other workers or queues. */
async function fullPage(request: ListCallsRequest, bookmark?: string) {
  const calls: OpenCall[] = [];
  do {
    const page = await call("konik.v1.Overview/ListCalls", { ...request, bookmark, limit: PAGE_CALLS - calls.length });
    calls.push(...(page.results ?? []));
    bookmark = page.bookmark;
  } while (bookmark && calls.length < PAGE_CALLS);
  return { calls, next: bookmark };
}

/** Give it a new `key` when the request changes. */
export function Calls({ of }: { of: ListCallsRequest }) {
  const [bookmarks, turn] = useState<string[]>([]);
  const { answer, trouble } = useCurrent(() => fullPage(of, bookmarks.at(-1)), [bookmarks]);
  const { calls = [], next } = answer ?? {};
  const hasWorkers = of.state === "RUNNING" && !of.workerId;
  return (
    <>
      <Trouble of={trouble} />
      {answer && calls.length === 0 && <Empty icon="check" title={`No call is ${statusText(of.state!)}.`} />}
      {calls.length > 0 && (
        <table class="runs" aria-label="Calls">
          <thead>
            <tr>
              <th>Run</th>
              <th>Workflow</th>
              {of.workerId && <th>Task and queue</th>}
              {hasWorkers && <th>Worker</th>}
              <th>{of.state === "RUNNING" || of.state === "QUEUED" ? "Since" : "Called"}</th>
              <th class="number">Age</th>
            </tr>
          </thead>
          <tbody>
            {calls.map(({ id, wfSpecName, task, queue, workerId, since }) => (
              <tr key={`${idText(id?.wfRunId)}/${id?.taskGuid}`}>
                <td>
                  <RunLinkById id={id?.wfRunId} workflow={wfSpecName} />
                </td>
                <td>{wfSpecName}</td>
                {of.workerId && (
                  <td>
                    {task} in <a href={link("queues", task!, queue!)}>{queue}</a>
                  </td>
                )}
                {hasWorkers && <td>{workerId ? <WorkerLink id={workerId} /> : "waits for its completion"}</td>}
                <td>
                  <Time of={since} />
                </td>
                <td class="number">
                  <Elapsed from={since} />
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {(next || bookmarks.length > 0) && (
        <nav class="pages" aria-label="Pages">
          {bookmarks.length > 0 && <button onClick={() => turn(bookmarks.slice(0, -1))}>Older</button>}
          {next && <button onClick={() => turn([...bookmarks, next])}>Newer</button>}
        </nav>
      )}
    </>
  );
}

export function WorkerLink({ id }: { id: string }) {
  return (
    <a class="id" href={link("workers", id)}>
      {id}
    </a>
  );
}
