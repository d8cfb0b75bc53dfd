/** The cluster's status, as seen by the node that serves this page. */

import { useEffect, useRef, useState } from "preact/hooks";
import { useOutage } from "../api/connection";
import { useCalled, useFollowed } from "../api/hooks";
import { Fact, Facts, Header, Panel, Trouble } from "../components/layout";
import type { Member, NodeStatus, PartitionStatus, Problem } from "../contract";
import { moodOf, Problems } from "./problems";

/** The commands per second that the replicas have applied between the last two results. */
function useRate(status: unknown, replicas: NodeStatus[]): string {
  const last = useRef<{ at: number; count: number }>(undefined);
  const [rate, tell] = useState("–");
  const count = sum(replicas, (replica) => Number(replica.commandsApplied ?? 0));
  useEffect(() => {
    if (!status) return;
    const now = { at: performance.now(), count };
    const before = last.current;
    last.current = now;
    if (before && count >= before.count) tell(((count - before.count) / ((now.at - before.at) / 1000)).toFixed(0));
  }, [status]);
  return rate;
}

function sum(replicas: NodeStatus[], figure: (replica: NodeStatus) => number): number {
  return replicas.reduce((total, replica) => total + figure(replica), 0);
}

function backlog(replica: NodeStatus): number {
  return Number(replica.commitIndex ?? 0) - Number(replica.appliedIndex ?? 0);
}

function bytes(of = "0"): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, Number(of))) / 10));
  const size = Number(of) / 1024 ** power;
  return `${size.toFixed(size < 10 && power > 0 ? 1 : 0)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

/** A role is only as current as the answer of the node that serves the page. */
function Role({ of: member, status }: { of: Member; status: NodeStatus }) {
  if (useOutage()?.isSilent)
    return member.node === status.node ? (
      <span class="status bad">does not answer</span>
    ) : (
      <span class="status neutral">unknown</span>
    );
  if (!member.connected) return <span class="status bad">cannot be reached</span>;
  if (member.node === status.leader) return <span class="status good">leader</span>;
  return member.votes ? <span class="status neutral">follower</span> : <span class="status still">learner</span>;
}

function PartitionRow({ status, problems }: { status: PartitionStatus; problems?: Problem[] }) {
  const { partition = 0, slots, nodes = [], replica } = status;
  const commands = useRate(status, replica ? [replica] : []);
  const own = problems?.filter((problem) => problem.partition === partition);
  return (
    <tr>
      <td>{partition}</td>
      <td>{own ? <span class={`status ${moodOf(own)}`}>{own[0]?.kind ?? "serving"}</span> : "–"}</td>
      <td>{replica?.leader || "–"}</td>
      <td>{nodes.join(", ")}</td>
      <td class="number">{slots}</td>
      <td class="number">{replica ? commands : "–"}</td>
      <td class="number">{replica ? backlog(replica) : "–"}</td>
      <td class="number">{replica ? bytes(replica.stateBytes) : "–"}</td>
    </tr>
  );
}

function Partitions({ status, problems }: { status: NodeStatus; problems?: Problem[] }) {
  return (
    <Panel title="Partitions">
      <table>
        <thead>
          <tr>
            <th>Partition</th>
            <th>Status</th>
            <th>Leader</th>
            <th>Nodes</th>
            <th class="number">Slots</th>
            <th class="number">Commands per second</th>
            <th class="number">Entries to apply</th>
            <th class="number">State</th>
          </tr>
        </thead>
        <tbody>
          {status.partitions?.map((partition, number) => (
            <PartitionRow key={number} status={partition} problems={problems} />
          ))}
        </tbody>
      </table>
    </Panel>
  );
}

export function Cluster() {
  const { answer: status, trouble } = useFollowed("konik.v1.Cluster/Status", {});
  const { answer: report, trouble: unchecked } = useFollowed("konik.v1.Cluster/Health", {});
  const version = useCalled("littlehorse.LittleHorse/GetServerVersion", {});
  const isPartitioned = Boolean(status?.partitions?.length);
  const replicas = status?.partitions?.flatMap((partition) => partition.replica ?? []) ?? (status ? [status] : []);
  const commands = useRate(status, replicas);
  const where = isPartitioned ? " on this node" : "";
  const knowsOthers = status?.node === status?.leader;
  return (
    <main>
      <Header title="Cluster" description={status && `As seen by ${status.node}, which serves this page.`} />
      <Trouble of={trouble ?? unchecked} />
      {!unchecked && <Problems report={report} />}
      {status && (
        <>
          <Facts areTiles>
            <Fact name={`Commands per second${where}`}>{commands}</Fact>
            <Fact name={`Entries to apply${where}`}>{sum(replicas, backlog)}</Fact>
            <Fact name="Log sync, p50">{(status.syncP50Ms ?? 0).toFixed(1)} ms</Fact>
            <Fact name="Log">{bytes(status.logBytes)}</Fact>
            <Fact name="State">{bytes(status.stateBytes)}</Fact>
            <Fact name="Free disk space">
              {bytes(status.diskFreeBytes)} <span class="faint">of {bytes(status.diskBytes)}</span>
            </Fact>
          </Facts>
          {isPartitioned && <Partitions status={status} problems={report && (report.problems ?? [])} />}
          <Panel title="Nodes">
            <table>
              <thead>
                <tr>
                  <th>Node</th>
                  <th>{isPartitioned ? "Role in partition 0" : "Role"}</th>
                  <th>Client address</th>
                  {knowsOthers && <th class="number">Entries behind</th>}
                </tr>
              </thead>
              <tbody>
                {(status.members ?? []).map((member) => (
                  <tr key={member.node}>
                    <td>
                      {member.node} {member.node === status.node && <span class="faint">serves this page</span>}
                    </td>
                    <td>
                      <Role of={member} status={status} />
                    </td>
                    <td>
                      <code>{member.address}</code>
                    </td>
                    {knowsOthers && <td class="number">{member.connected ? (member.behind ?? 0) : "–"}</td>}
                  </tr>
                ))}
              </tbody>
            </table>
          </Panel>
          <Panel title={`Details of ${status.node}`}>
            <Facts>
              <Fact name="Checkpoints">{status.checkpoints ?? 0}</Fact>
              <Fact name="Term">{status.term}</Fact>
              <Fact name="Release">{status.version}</Fact>
              <Fact name="LittleHorse API">
                {version.answer ? `${version.answer.majorVersion ?? 0}.${version.answer.minorVersion ?? 0}` : "–"}
              </Fact>
            </Facts>
          </Panel>
        </>
      )}
    </main>
  );
}
