/** Incidents: failed and retrying runs, grouped by workflow, step and error. */

import { call } from "../../api/calls";
import { useCurrent } from "../../api/hooks";
import { idText } from "../../api/ids";
import { lateEventOf, useStartable, webhookOf } from "../../api/specs";
import { Empty, Fact, Facts, Header, Panel, Trouble } from "../../components/layout";
import { Pager, usePages } from "../../components/pager";
import { RunLink, runsText } from "../../components/run_link";
import { mood, Status } from "../../components/status";
import { StepName } from "../../components/step";
import { Deadline, Relative, Time } from "../../components/time";
import type { BulkJob, Incident } from "../../contract";
import { link } from "../../routes";
import { Jobs, useJobs } from "../jobs";
import { Choice } from "../runs/filters";
import { DeliveryLink } from "../webhooks";
import { Actions } from "./actions";
import { runsIn, useIncidents } from "./counts";
import { KeptPermits } from "./permits";
import { Repairs } from "./repairs";

const PAGE_RUNS = 25;

export function Incidents({ workflow = "" }: { workflow?: string }) {
  const jobs = useJobs();
  const found = useIncidents(workflow, jobs.answer);
  const specs = useStartable().answer?.results ?? [];
  const answer = found.answer?.wfSpecName === workflow ? found.answer : undefined;
  const incidents = answer?.results?.filter((incident) => !incident.isBusinessError) ?? [];
  const expected = answer?.results?.filter((incident) => incident.isBusinessError) ?? [];
  const undos = runsIn({ results: incidents.filter((incident) => incident.step?.isFailedCompensation) }, "FAILED");
  // A run with a failed compensation can have any status, and can also be in the incident of its own failure.
  const deliveries = runsIn({ results: incidents.filter((incident) => webhookOf(incident.wfSpecName)) }, "FAILED");
  const late = runsIn({ results: incidents.filter((incident) => lateEventOf(incident.wfSpecName)) }, "FAILED");
  const failed = runsIn(answer, "FAILED") - undos - deliveries - late;
  const held = runsIn(answer, "HELD");
  const retrying = runsIn(answer, "RETRYING");
  const stuck = runsIn(answer, "STUCK");
  const rescuable = incidents.reduce((total, incident) => total + Number(incident.rescuable ?? 0), 0);
  return (
    <main>
      <Header
        title="Incidents"
        description="Failed, held, retrying and stuck runs, and those without a worker, grouped by workflow, step and error. A run that is in several incidents counts in each."
      >
        <Choice
          name="Workflow"
          of={specs.map((id) => id.name!)}
          value={workflow}
          changed={(name) => (location.hash = name ? link("incidents", name) : link("incidents"))}
        />
      </Header>
      <Trouble of={found.trouble} />
      {answer?.incomplete && <p class="notice busy">Runs from before the last upgrade are still being added.</p>}
      {answer?.bookmark && <p class="notice still">There are more incidents than these. Choose a workflow.</p>}
      {incidents.length > 0 && (
        <Facts areTiles>
          <Fact name="Incidents">{incidents.length.toLocaleString()}</Fact>
          <Fact name="Failed runs" mood={failed ? "bad" : undefined}>
            {failed.toLocaleString()}
          </Fact>
          {deliveries > 0 && (
            <Fact name="Failed deliveries" mood="bad">
              {deliveries.toLocaleString()}
            </Fact>
          )}
          {late > 0 && (
            <Fact name="Late events" mood="bad">
              {late.toLocaleString()}
            </Fact>
          )}
          {undos > 0 && (
            <Fact name="With a failed compensation" mood="bad">
              {undos.toLocaleString()}
            </Fact>
          )}
          {held > 0 && (
            <Fact name="Held runs" mood="bad">
              {held.toLocaleString()}
            </Fact>
          )}
          {stuck > 0 && (
            <Fact name="Stuck, or without a worker" mood="bad">
              {stuck.toLocaleString()}
            </Fact>
          )}
          <Fact name="Can be rescued">{rescuable.toLocaleString()}</Fact>
          <Fact name="Retrying runs" mood={retrying ? "still" : undefined}>
            {retrying.toLocaleString()}
          </Fact>
        </Facts>
      )}
      <Jobs {...jobs} />
      {answer && incidents.length === 0 && <Empty icon="check" title="No run has failed or is retrying." />}
      {incidents.length > 0 && <Table name="Incidents" of={incidents} started={jobs.started} />}
      {expected.length > 0 && (
        <Panel title="Business errors" note="These runs have ended as their workflow intends. Nothing is broken.">
          <Table name="Business errors" of={expected} started={jobs.started} />
        </Panel>
      )}
    </main>
  );
}

function Table({ name, of, started }: { name: string; of: Incident[]; started: (job: BulkJob) => void }) {
  return (
    <table class="incidents" aria-label={name}>
      <thead>
        <tr>
          <th class="number">Runs</th>
          <th>State</th>
          <th class="cause">Latest error</th>
          <th>Workflow</th>
          <th>Step</th>
          <th>Latest</th>
          <th class="number">Actions</th>
        </tr>
      </thead>
      <tbody>
        {of.map((incident) => (
          <Row key={incident.id} of={incident} started={started} />
        ))}
      </tbody>
    </table>
  );
}

function Row({ of, started }: { of: Incident; started: (job: BulkJob) => void }) {
  return (
    <tr>
      <td class="number count">{Number(of.wfRuns).toLocaleString()}</td>
      <td>
        <Status of={stateOf(of)} />
        {of.heldUntil && (
          <span class="detail nowrap">
            fails <Relative of={of.heldUntil} />
          </span>
        )}
      </td>
      <td>
        <a class="clamp" href={link("incidents", of.wfSpecName!, of.id!)} title={of.pattern}>
          {of.latest?.error || "An error without a message"}
        </a>
      </td>
      <td class="nowrap">{of.wfSpecName}</td>
      <td>
        <StepName of={of.step} />
        <span class="detail nowrap">{of.step?.place}</span>
      </td>
      <td>
        <Relative of={of.latest?.time} />
        <span class="detail nowrap">
          since <Time of={of.firstTime} />
        </span>
      </td>
      <td>
        <div class="actions">
          <Actions of={of} started={started} />
        </div>
      </td>
    </tr>
  );
}

function stateOf(incident: Incident): string {
  if (incident.unserved) return "NO_WORKER";
  return incident.isBusinessError ? "BUSINESS_ERROR" : (incident.state ?? "FAILED");
}

/** One incident with its runs. */
export function IncidentPage({ workflow, id }: { workflow: string; id: string }) {
  const jobs = useJobs((job) => job.incidentResolution);
  const found = useIncidents(workflow, jobs.answer);
  const incident = found.answer?.results?.find((candidate) => candidate.id === id);
  const unserved = incident?.unserved;
  const webhook = webhookOf(workflow);
  const event = lateEventOf(workflow);
  const noun = memberNoun(workflow);
  return (
    <main>
      <Header
        title={incident ? `${incident.step?.label} in ${workflow}` : `Incident in ${workflow}`}
        badge={incident && <Status of={stateOf(incident)} />}
        path={<a href={link("incidents")}>Incidents</a>}
      >
        {incident && <Actions of={incident} started={jobs.started} isComplete />}
      </Header>
      <Trouble of={found.trouble} />
      <Jobs {...jobs} />
      {found.answer && !incident && (
        <Empty icon="check" title={`This incident has no ${noun.many.toLowerCase()} left.`} />
      )}
      {incident && (
        <Panel
          title="Error"
          note={
            unserved
              ? "The incident ends by itself when a worker can serve the calls."
              : "Ids and numbers are shown as #."
          }
        >
          <p class={`notice ${mood(stateOf(incident))}`}>{incident.pattern}</p>
          <Facts>
            {!event && (
              <Fact name={webhook ? "Webhook" : "Workflow"}>
                <a href={webhook ? link("webhooks", webhook) : link("workflows", workflow)}>{webhook ?? workflow}</a>
              </Fact>
            )}
            <Fact name="Step">
              <StepName of={incident.step} /> <span class="faint">{incident.step?.place}</span>
            </Fact>
            {unserved && (
              <Fact name="Queue">
                <a href={link("queues", unserved.task!, unserved.queue!)}>{unserved.queue}</a>
              </Fact>
            )}
            <Fact name={`Oldest ${noun.one.toLowerCase()}`}>
              <Time of={incident.firstTime} />
            </Fact>
            <Fact name={`Latest ${noun.one.toLowerCase()}`}>
              <Time of={incident.latest?.time} />
            </Fact>
            {incident.heldUntil && (
              <Fact name="The oldest is held until">
                <Deadline of={incident.heldUntil} />
              </Fact>
            )}
            {incident.state !== "RETRYING" && !unserved && !webhook && (
              <Fact name="Can be rescued">{runsText(incident.rescuable)}</Fact>
            )}
            <Fact name="Id">
              <span class="id">{id}</span>
            </Fact>
          </Facts>
        </Panel>
      )}
      {incident && !webhook && <Repairs workflow={workflow} of={incident} started={jobs.started} />}
      {incident && <Members of={incident} />}
    </main>
  );
}

/** What the incidents under this name list. */
function memberNoun(wfSpecName?: string): { one: string; many: string } {
  if (webhookOf(wfSpecName)) return { one: "Delivery", many: "Deliveries" };
  return lateEventOf(wfSpecName) ? { one: "Event", many: "Events" } : { one: "Run", many: "Runs" };
}

function Members({ of }: { of: Incident }) {
  const webhook = webhookOf(of.wfSpecName);
  const event = lateEventOf(of.wfSpecName);
  const { one, many: title } = memberNoun(of.wfSpecName);
  const pages = usePages();
  const request = { wfSpecName: of.wfSpecName, id: of.id, limit: PAGE_RUNS, bookmark: pages.bookmark };
  const { answer, trouble } = useCurrent(
    () => call("konik.v1.Overview/ListIncidentRuns", request, { lastFirst: true }),
    [request.bookmark, of.wfRuns],
  );
  return (
    <>
      <Panel title={title} note={Number(of.wfRuns).toLocaleString()}>
        <Trouble of={trouble} />
        <table class="runs">
          <thead>
            <tr>
              <th>{one}</th>
              <th>Error</th>
              <th>Since</th>
            </tr>
          </thead>
          <tbody>
            {(answer?.results ?? []).map(({ wfRunId, inputs, error, time }) => (
              <tr key={idText(wfRunId)}>
                <td>
                  {webhook ? (
                    <DeliveryLink webhook={webhook} id={wfRunId} />
                  ) : (
                    (event ?? <RunLink id={wfRunId} inputs={inputs} />)
                  )}
                </td>
                <td>
                  {error}
                  {(of.state === "HELD" || of.state === "STUCK") && <KeptPermits by={wfRunId!} />}
                </td>
                <td>
                  <Time of={time} />
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </Panel>
      <Pager of={pages} next={answer?.bookmark} label={title} isByTime />
    </>
  );
}
