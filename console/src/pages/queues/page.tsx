/** What waits in the queues, and why. */

import { useEffect } from "preact/hooks";
import { Empty, Fact, Facts, Header, Panel, Trouble } from "../../components/layout";
import { Elapsed } from "../../components/time";
import type { OpenCall_State } from "../../contract";
import { link, useChoice, useQuery } from "../../routes";
import { Jobs, useJobs } from "../jobs";
import { Choice } from "../runs/filters";
import { QueueActions, Resume } from "./actions";
import { Calls, WorkerLink } from "./calls";
import { conditionOf, COUNTS, type Queue, selectionText, selects, total, useQueues } from "./summaries";
import { Condition, countsOf, LowCounts, QueueTable, trendOf, UnservedTile } from "./table";

/** The queues are loaded again as their bulk jobs make progress. */
function useQueuesWithJobs(task?: string) {
  const found = useQueues(task);
  const jobs = useJobs((job) => job.incidentResolution?.request?.queues);
  useEffect(found.again, [jobs.answer]);
  const notices = (
    <>
      <Trouble of={found.trouble} />
      {found.answer?.isIncomplete && <LowCounts />}
      <Jobs {...jobs} />
    </>
  );
  return { ...found, notices, started: jobs.started };
}

export function Queues() {
  const { answer, queues, again, notices, started } = useQueuesWithJobs();
  const [chosen, choose] = useQuery({ task: "", queue: "" });
  const shown = queues.filter((each) => selects(chosen, each));
  return (
    <main>
      <Header title="Queues" description="Choose a task or a queue to pause, move or abort its calls.">
        <Choice
          name="Task"
          of={queues.map((each) => each.task).toSorted()}
          value={chosen.task}
          changed={(task) => choose({ task })}
        />
        <Choice
          name="Queue"
          of={queues.map((each) => each.name).toSorted()}
          value={chosen.queue}
          changed={(queue) => choose({ queue })}
        />
        {(chosen.task || chosen.queue) && (
          <QueueActions of={chosen} queues={shown} pauses={answer?.pauses} changed={again} started={started} />
        )}
      </Header>
      {notices}
      {answer && (
        <Facts areTiles>
          {countsOf(shown).map((count) => (
            <Fact name={COUNTS[count]}>{total(shown, count).toLocaleString()}</Fact>
          ))}
          <UnservedTile of={shown} />
        </Facts>
      )}
      {!!answer?.pauses.length && (
        <Panel title="Pauses">
          <table>
            <tbody>
              {answer.pauses.map((each) => (
                <tr key={selectionText(each)}>
                  <td>Calls wait in {selectionText(each)}.</td>
                  <td>
                    <div class="actions">
                      <Resume of={each} pauses={answer.pauses} changed={again} />
                    </div>
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </Panel>
      )}
      {shown.length > 0 && <QueueTable of={shown} />}
      {answer && shown.length === 0 && (
        <Empty icon="queues" title="No queue to show.">
          A queue is listed while it has calls or workers.
        </Empty>
      )}
    </main>
  );
}

export function QueuePage({ task, name }: { task: string; name: string }) {
  const { answer, queues, again, notices, started } = useQueuesWithJobs(task);
  const queue = queues.find((each) => each.name === name);
  return (
    <main>
      <Header
        title={`${task} in ${name}`}
        badge={queue && <Condition of={queue} />}
        path={<a href={link("queues")}>Queues</a>}
      >
        {queue && (
          <QueueActions
            of={{ task, queue: name }}
            queues={[queue]}
            pauses={answer?.pauses}
            changed={again}
            started={started}
          />
        )}
      </Header>
      {notices}
      {queue ? (
        <Details of={queue} />
      ) : (
        answer && <Empty icon="check" title="This queue has no calls and no workers." />
      )}
    </main>
  );
}

function Details({ of }: { of: Queue }) {
  const counts = countsOf([of]);
  const busiest = of.queued ? "queued" : (counts.find((count) => of[count]) ?? "queued");
  const [shown, show] = useChoice("state", busiest);
  const state = shown.toUpperCase() as OpenCall_State;
  return (
    <>
      {conditionOf(of) === "NO_WORKER" && (
        <p class="notice bad">{of.reason ?? "No live worker serves this queue. Start one, or move its calls"}.</p>
      )}
      <Facts>
        <Fact name="Longest wait">
          <Elapsed from={of.waitingSince} />
        </Fact>
        <Fact name="Backlog">{trendOf(of)}</Fact>
        <Fact name="Workers">
          <span class="steps">{of.workers?.map((id) => <WorkerLink key={id} id={id} />) ?? "none"}</span>
        </Fact>
      </Facts>
      <nav class="tabs" aria-label="States">
        {counts.map((count) => (
          <button aria-current={count === shown || undefined} onClick={() => show(count)}>
            {COUNTS[count]} <span class="tag">{total([of], count).toLocaleString()}</span>
          </button>
        ))}
      </nav>
      <Calls key={state} of={{ state, queues: { task: of.task, queue: of.name } }} />
    </>
  );
}
