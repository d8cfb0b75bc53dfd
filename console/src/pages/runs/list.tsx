/** The list of runs, newest first. */

import { useContext } from "preact/hooks";
import { call } from "../../api/calls";
import { useLoaded } from "../../api/hooks";
import { idText } from "../../api/ids";
import { IsReadOnly } from "../../api/permissions";
import { isTask } from "../../api/specs";
import { Empty, Header, Panel, Trouble } from "../../components/layout";
import { Pager, usePages } from "../../components/pager";
import { RunLink } from "../../components/run_link";
import { Status, summaryStatus } from "../../components/status";
import { StepName } from "../../components/step";
import { Deadline, Elapsed, Time } from "../../components/time";
import type { RunSummary } from "../../contract";
import { link, useQuery } from "../../routes";
import { Jobs, useJobs, workflowOf } from "../jobs";
import { Backlogs } from "../queues/table";
import { Chosen } from "./bulk_actions";
import { LastHour } from "./chart";
import { RunsExport } from "./export";
import { FilterFields } from "./filters";
import { NO_FILTERS, orderOf, searchFor, useRunPage } from "./search";
import { keyOf, type Selection, useSelection } from "./selection";

/** A page of its own, or with `workflow` a part of that workflow's page. */
export function Runs({ workflow }: { workflow?: string }) {
  const initial = { ...NO_FILTERS, workflow: workflow ?? "" };
  const [query, change] = useQuery(initial);
  const filters = { ...query, workflow: workflow ?? query.workflow };
  const pages = usePages();
  const name = filters.workflow;
  const spec = useLoaded(
    async () => (name ? call("littlehorse.LittleHorse/GetLatestWfSpec", { name }) : undefined),
    [name],
  );
  const wanted = searchFor(filters, spec);
  const search = wanted instanceof Error ? undefined : wanted;
  const found = useRunPage(search, pages.bookmark, !workflow);
  const runs = found.answer?.results ?? [];
  const next = found.answer?.bookmark;
  const selection = useSelection(search, runs);
  const jobs = useJobs((job) => job.bulkControl && (!workflow || workflowOf(job) === workflow));
  const openRun = () => {
    const id = runs.length === 1 ? idText(runs[0]!.id) : filters.id.trim();
    if (id && (runs.length <= 1 || runs.some((run) => idText(run.id) === id))) location.hash = link("runs", id);
  };
  const isFiltered = pages.number > 1 || JSON.stringify(filters) !== JSON.stringify(initial);
  const isByTime = !search || orderOf(search).lastFirst;
  const content = (
    <>
      <LastHour workflow={name} />
      <Jobs {...jobs} />
      <FilterFields filters={filters} change={change} spec={spec.answer} isWorkflowFixed={!!workflow} open={openRun} />
      <Trouble of={wanted instanceof Error ? wanted : found.trouble} />
      {found.answer && runs.length === 0 && <NoRuns isFiltered={isFiltered} isPartial={!!next} />}
      <Trouble of={selection.trouble} />
      <Chosen
        of={selection}
        started={jobs.started}
        canBeMore={(!!next || pages.number > 1) && runs.every(selection.has)}
      />
      <Table runs={runs} selection={selection} />
      <Pager of={pages} next={next} label="Runs" isByTime={isByTime} />
      {search && <RunsExport key={name} search={search} spec={spec.answer} />}
    </>
  );
  if (workflow) return <Panel title="Runs">{content}</Panel>;
  return (
    <main>
      <Header title="Runs">
        <a href={link("bulk-jobs")}>Bulk jobs</a>
      </Header>
      <Backlogs />
      {content}
    </main>
  );
}

function NoRuns({ isFiltered, isPartial }: { isFiltered: boolean; isPartial: boolean }) {
  if (isPartial) return <Empty icon="search" title="No match so far. The search continues on the next page." />;
  if (isFiltered) return <Empty icon="search" title="No run matches." />;
  return (
    <Empty icon="runs" title="No runs here yet.">
      Start one with <code>konik start</code>, or from <a href={link("workflows")}>a workflow</a>.
    </Empty>
  );
}

/** A ticked run that is not on this page keeps its row, so that no action reaches a run that the user cannot see. */
function Table({ runs, selection }: { runs: RunSummary[]; selection: Selection }) {
  const mayAct = !useContext(IsReadOnly);
  const left = selection.spansPages ? [] : selection.elsewhere;
  const areChosen = runs.every(selection.has);
  if (runs.length + left.length === 0) return null;
  return (
    <table class="runs">
      <thead>
        <tr>
          <th class="choice" hidden={!mayAct}>
            <input
              type="checkbox"
              aria-label="Select all on this page"
              checked={areChosen}
              disabled={selection.isCounting}
              onChange={() => (areChosen ? selection.clear() : selection.tick(runs))}
            />
          </th>
          <th>Run</th>
          <th>Workflow</th>
          <th>State</th>
          <th class="cause">Step or cause</th>
          <th>Started</th>
          <th class="number">Duration</th>
        </tr>
      </thead>
      <tbody>
        {[...runs, ...left].map((run, index) => (
          <tr key={keyOf(run)}>
            <td class="choice" hidden={!mayAct}>
              <input
                type="checkbox"
                aria-label={`Choose ${idText(run.id)}`}
                checked={selection.has(run)}
                disabled={selection.isCounting}
                onChange={() => (selection.has(run) ? selection.untick(run) : selection.tick([run]))}
              />
            </td>
            <td>
              <RunLink id={run.id} inputs={run.inputs} />
            </td>
            <td class="nowrap">
              {run.wfSpecId?.name}{" "}
              <span class="faint">
                {run.wfSpecId?.majorVersion ?? 0}.{run.wfSpecId?.revision ?? 0}
              </span>
            </td>
            {index < runs.length ? (
              <Progress of={run} />
            ) : (
              <td colSpan={4} class="faint">
                Not on this page, and still selected
              </td>
            )}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function Progress({ of: run }: { of: RunSummary }) {
  return (
    <>
      <td>
        <Status of={summaryStatus(run)} />
      </td>
      <td>
        {run.delayedUntil ? (
          <>
            Begins at <Deadline of={run.delayedUntil} />
          </>
        ) : (
          <Steps of={run} />
        )}
        {isTask(run.wfSpecId?.name) && <Arguments of={run} />}
      </td>
      <td>
        <Time of={run.startTime} />
      </td>
      <td class="number">
        <Elapsed from={run.startTime} to={run.endTime} />
      </td>
    </>
  );
}

/** The link to a job has space for only the start of its arguments. */
function Arguments({ of: { inputs = [] } }: { of: RunSummary }) {
  const text = inputs.map((each) => `${each.path}=${each.text}`).join(", ");
  return (
    <span class="detail clamp" title={text}>
      {text}
    </span>
  );
}

/** Retried tasks come first, so the first step has the error if there is one. */
export function Steps({ of: { steps = [], callState, stage } }: { of: RunSummary }) {
  const { failure, retriedError } = steps[0] ?? {};
  const error = failure ?? retriedError;
  return (
    <>
      {stage && <b class="stage">{stage}</b>}
      <span class="steps">
        {steps.map((each) => (
          <StepName of={each.step} />
        ))}
        {retriedError && callState !== "RETRYING" && <span class="status still">retrying</span>}
      </span>
      {error && (
        <span class="detail clamp" title={error}>
          {error}
        </span>
      )}
    </>
  );
}
