/** The live workers, their queues, and the calls that each is running. */

import { Empty, Fact, Facts, Header, Panel, Trouble } from "../components/layout";
import { Status } from "../components/status";
import { Relative } from "../components/time";
import type { TaskQueue } from "../contract";
import { link } from "../routes";
import { Calls, WorkerLink } from "./queues/calls";
import { type Queue, total, useQueues } from "./queues/summaries";
import { LowCounts, QueueTable, UnservedTile } from "./queues/table";

interface Worker {
  id: string;
  tasks: string[];
  heartbeat: string;
}

function workersOf(queues: TaskQueue[]): Worker[] {
  const all = queues.flatMap(({ name, workers = [] }) => workers.map((worker) => ({ ...worker, task: name! })));
  return [...Map.groupBy(all, (each) => each.taskWorkerId ?? "")]
    .map(([id, entries]) => ({
      id,
      tasks: entries.map((each) => each.task),
      heartbeat: entries.map((each) => each.latestHeartbeat!).toSorted()[entries.length - 1]!,
    }))
    .toSorted((one, two) => one.id.localeCompare(two.id));
}

/** The default id of Konik's workers is `host:pid:suffix`. Other ids do not say where the worker runs. */
function processOf(id: string): { host?: string; pid?: string } {
  return /^(?<host>.+):(?<pid>\d+):[0-9a-f]{8}$/.exec(id)?.groups ?? {};
}

export function Workers() {
  const { answer, queues, trouble } = useQueues();
  const workers = workersOf(answer?.tasks ?? []);
  return (
    <main>
      <Header
        title="Workers"
        description="Konik's workers are listed while they are connected. LittleHorse's stay for 90 seconds after their last heartbeat."
      />
      <Trouble of={trouble} />
      {answer?.isIncomplete && <LowCounts />}
      {answer && (
        <Facts areTiles>
          <Fact name="Workers">{workers.length.toLocaleString()}</Fact>
          <Fact name="Running calls">{total(queues, "running").toLocaleString()}</Fact>
          <Fact name="Queued calls">{total(queues, "queued").toLocaleString()}</Fact>
          <UnservedTile of={queues} />
        </Facts>
      )}
      {answer && workers.length === 0 && (
        <Empty icon="workers" title="No worker is running.">
          A program with a <code>Worker</code> appears here when it starts.
        </Empty>
      )}
      {workers.length > 0 && <Processes of={workers} queues={queues} />}
      {queues.length > 0 && (
        <Panel title="Task queues">
          <QueueTable of={queues} />
        </Panel>
      )}
    </main>
  );
}

function Processes({ of, queues }: { of: Worker[]; queues: Queue[] }) {
  return (
    <Panel title="Processes">
      <table>
        <thead>
          <tr>
            <th>Host</th>
            <th class="number">Process</th>
            <th>Worker id</th>
            <th>Queues</th>
            <th class="cause">Tasks</th>
            <th>Last seen</th>
          </tr>
        </thead>
        <tbody>
          {of.map(({ id, tasks, heartbeat }) => (
            <tr key={id}>
              <td>{processOf(id).host ?? "–"}</td>
              <td class="number">{processOf(id).pid ?? "–"}</td>
              <td>
                <WorkerLink id={id} />
              </td>
              <td>{[...new Set(servedBy(id, queues).map((each) => each.name))].toSorted().join(", ")}</td>
              <td>
                <span class="tags">
                  {tasks.map((task) => (
                    <span class="tag">{task}</span>
                  ))}
                </span>
              </td>
              <td>
                <Relative of={heartbeat} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </Panel>
  );
}

function servedBy(id: string, queues: Queue[]): Queue[] {
  return queues.filter((each) => each.workers?.includes(id));
}

export function WorkerPage({ id }: { id: string }) {
  const { answer, queues, trouble } = useQueues();
  const worker = workersOf(answer?.tasks ?? []).find((each) => each.id === id);
  const isGone = answer && !worker;
  return (
    <main>
      <Header
        title={id}
        badge={answer && <Status of={worker ? "LIVE" : "GONE"} />}
        path={<a href={link("workers")}>Workers</a>}
      />
      <Trouble of={trouble} />
      {isGone && (
        <p class="notice neutral">
          No worker with this id is connected. Any attempt that it has left unfinished waits for its timeout or a
          rescue.
        </p>
      )}
      <Facts>
        <Fact name="Host">{processOf(id).host ?? "–"}</Fact>
        <Fact name="Process">{processOf(id).pid ?? "–"}</Fact>
        {worker && (
          <Fact name="Last seen">
            <Relative of={worker.heartbeat} />
          </Fact>
        )}
      </Facts>
      <Panel title={isGone ? "Unfinished attempts" : "Running now"}>
        <Calls of={{ state: "RUNNING", workerId: id }} />
      </Panel>
      {worker && (
        <Panel title="Its queues" note="The counts include all workers.">
          <QueueTable of={servedBy(id, queues)} />
        </Panel>
      )}
    </main>
  );
}
