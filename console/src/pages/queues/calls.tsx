/** The unfinished calls of a queue or a worker, oldest first. */

import { fullPage } from "../../api/calls";
import { useCurrent } from "../../api/hooks";
import { idText } from "../../api/ids";
import { Empty, Trouble } from "../../components/layout";
import { Pager, usePages } from "../../components/pager";
import { RunLinkById } from "../../components/run_link";
import { statusText } from "../../components/status";
import { Elapsed, Time } from "../../components/time";
import type { ListCallsRequest } from "../../contract";
import { link } from "../../routes";

const PAGE_CALLS = 25;

/** Give it a new `key` when the request changes. */
export function Calls({ of }: { of: ListCallsRequest }) {
  const pages = usePages();
  const request = { ...of, limit: PAGE_CALLS, bookmark: pages.bookmark };
  const { answer, trouble } = useCurrent(() => fullPage("konik.v1.Overview/ListCalls", request), [pages.bookmark]);
  const { results: calls = [], bookmark: next } = answer ?? {};
  const isWhole = !next && pages.number === 1;
  const hasWorkers = of.state === "RUNNING" && !of.workerId;
  return (
    <>
      <Trouble of={trouble} />
      {answer && calls.length === 0 && (
        <Empty icon="check" title={`No call ${isWhole ? "" : "on this page "}is ${statusText(of.state!)}.`} />
      )}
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
      <Pager of={pages} next={next} label="Calls" />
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
