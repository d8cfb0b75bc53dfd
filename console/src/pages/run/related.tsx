/** A run's child runs and its audit trail. */

import { useState } from "preact/hooks";
import { call, NEWEST, stream } from "../../api/calls";
import { useLoaded } from "../../api/hooks";
import { useAllowed } from "../../api/permissions";
import { Panel, Trouble } from "../../components/layout";
import { Pager, usePages } from "../../components/pager";
import { RunLink } from "../../components/run_link";
import { Status, summaryStatus } from "../../components/status";
import { Elapsed, Time } from "../../components/time";
import type { AuditRecord, WfRunId } from "../../contract";

const CHILDREN_AT_ONCE = 25;
const RECORDS_MAX = 200;

/** `version` changes whenever the run may have changed. */
export function Children({ of, version }: { of: WfRunId; version: unknown }) {
  const pages = usePages("children");
  const request = { parentWfRunId: of, limit: CHILDREN_AT_ONCE, bookmark: pages.bookmark };
  const { answer, trouble } = useLoaded(
    () => call("konik.v1.Overview/ListRuns", request, NEWEST),
    [pages.bookmark, version],
  );
  const runs = answer?.results ?? [];
  if (runs.length === 0 && pages.number === 1) return null;
  return (
    <Panel title="Child runs" actions={<Pager of={pages} next={answer?.bookmark} label="Child runs" isByTime />}>
      <Trouble of={trouble} />
      <table>
        <thead>
          <tr>
            <th>Run</th>
            <th>Workflow</th>
            <th>State</th>
            <th>Started</th>
            <th class="number">Duration</th>
          </tr>
        </thead>
        <tbody>
          {runs.map((run) => (
            <tr key={run.id?.id}>
              <td>
                <RunLink id={run.id} inputs={run.inputs} label={run.id?.id} />
              </td>
              <td>{run.wfSpecId?.name}</td>
              <td>
                <Status of={summaryStatus(run)} />
              </td>
              <td>
                <Time of={run.startTime} />
              </td>
              <td class="number">
                <Elapsed from={run.startTime} to={run.endTime} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </Panel>
  );
}

/** Only administrators may read it, so it is asked for only when somebody opens it. */
export function AuditTrail({ of }: { of: string }) {
  const [records, add] = useState<AuditRecord[]>();
  const [trouble, tell] = useState<Error>();
  const [omitted, omit] = useState(0);
  if (!useAllowed("ACL_ALL_RESOURCES", ["ALL_ACTIONS"])) return null;
  const read = async () => {
    const found: AuditRecord[] = [];
    let dropped = 0;
    for await (const part of stream("konik.v1.Cluster/Audit", { wfRunId: of })) {
      found.push(...(part.records ?? []));
      if (found.length > RECORDS_MAX) dropped += found.splice(0, found.length - RECORDS_MAX).length;
    }
    add(found);
    omit(dropped);
  };
  return (
    <details class="panel" onToggle={(event) => event.currentTarget.open && read().catch(tell)}>
      <summary>Audit trail</summary>
      <Trouble of={trouble} />
      {records?.length === 0 && <p class="faint">This node has no audit records of the run.</p>}
      {omitted > 0 && (
        <p class="faint">
          These are the latest {RECORDS_MAX} of {(RECORDS_MAX + omitted).toLocaleString()} records.{" "}
          <code>konik audit</code> has all.
        </p>
      )}
      <ul class="entries" tabIndex={0}>
        {(records ?? []).map((record) => (
          <li key={`${record.index}.${record.step}`}>
            <Time of={new Date(Number(record.timeMs)).toISOString()} /> <b>{record.principal}</b>{" "}
            <code>{record.method}</code> <span class="faint">{record.about !== of && record.about}</span>
          </li>
        ))}
      </ul>
    </details>
  );
}
