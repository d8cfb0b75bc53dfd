/** The table of queues, and its excerpt for the first page. */

import { READING, useAllowed } from "../../api/permissions";
import { Fact, Panel } from "../../components/layout";
import { Status } from "../../components/status";
import { duration, Elapsed } from "../../components/time";
import { link } from "../../routes";
import { conditionOf, type Count, COUNTS, type Queue, total, useQueues, waitingCalls } from "./summaries";

const BACKLOGS_SHOWN = 5;

/** Paused calls are rare, so they get a column only if there are some. */
export function countsOf(queues: Queue[]): Count[] {
  return (Object.keys(COUNTS) as Count[]).filter((count) => count !== "paused" || total(queues, count) > 0);
}

export function QueueTable({ of }: { of: Queue[] }) {
  const counts = countsOf(of);
  return (
    <table aria-label="Queues">
      <thead>
        <tr>
          <th>Task</th>
          <th>Queue</th>
          {counts.map((count) => (
            <th class="number">{COUNTS[count]}</th>
          ))}
          <th class="number">Oldest</th>
          <th class="number">Workers</th>
          <th>Backlog</th>
        </tr>
      </thead>
      <tbody>
        {of.map((queue) => (
          <tr key={`${queue.task}/${queue.name}`}>
            <td>{queue.task}</td>
            <td>
              <a href={link("queues", queue.task, queue.name)}>{queue.name}</a>
            </td>
            {counts.map((count) => (
              <td class={queue[count] ? "number" : "number faint"}>{total([queue], count).toLocaleString()}</td>
            ))}
            <td class="number">
              <Elapsed from={queue.waitingSince} />
            </td>
            <td class="number">
              {queue.workers?.length ?? <span class={waitingCalls([queue]) ? "trouble" : "faint"}>none</span>}
            </td>
            <td class="nowrap" title={queue.reason}>
              <Condition of={queue} />{" "}
              {conditionOf(queue) !== "NO_WORKER" && <span class="faint">{trendOf(queue)}</span>}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

export function LowCounts() {
  return <p class="notice busy">An upgrade is under way, so the counts may be too low.</p>;
}

export function Condition({ of }: { of: Queue }) {
  const condition = conditionOf(of);
  return condition ? <Status of={condition} /> : null;
}

export function trendOf({ waitingSince, emptyInSeconds, growthPerMinute = 0 }: Queue): string {
  if (!waitingSince) return "empty";
  if (emptyInSeconds) return `empty in ${duration(Number(emptyInSeconds) * 1000)}`;
  return growthPerMinute > 0 ? `+${Math.ceil(growthPerMinute).toLocaleString()} a minute` : "not shrinking";
}

export function UnservedTile({ of }: { of: Queue[] }) {
  const count = of.filter((queue) => conditionOf(queue) === "NO_WORKER").length;
  return (
    <Fact name="Queues that wait for a worker" mood={count ? "bad" : undefined}>
      {count}
    </Fact>
  );
}

/** Shows nothing while all is well, or if the caller may not read the queues. */
export function Backlogs() {
  return useAllowed("ACL_TASK_WORKER_GROUP", READING) ? <BacklogPanel /> : null;
}

function BacklogPanel() {
  const queues = useQueues().queues.filter((each) => conditionOf(each) && total([each], "queued", "limited", "paused"));
  if (queues.length === 0) return null;
  return (
    <Panel
      title="Queues that need attention"
      note={queues.length > BACKLOGS_SHOWN && `${BACKLOGS_SHOWN} of ${queues.length}`}
      actions={<a href={link("queues")}>All queues</a>}
    >
      <QueueTable of={queues.slice(0, BACKLOGS_SHOWN)} />
    </Panel>
  );
}
