/** The list of runs, newest first. */

import { useContext, useState } from "preact/hooks";
import { call } from "../../api/calls";
import { useLoaded } from "../../api/hooks";
import { idOf, idText } from "../../api/ids";
import { IsReadOnly } from "../../api/permissions";
import { isTask } from "../../api/specs";
import { Empty, Header, Panel, Trouble } from "../../components/layout";
import { RunLink } from "../../components/run_link";
import { Status, summaryStatus } from "../../components/status";
import { StepName } from "../../components/step";
import { Deadline, Elapsed, Time } from "../../components/time";
import type { RunSummary } from "../../contract";
import { link } from "../../routes";
import { Backlogs } from "../queues/table";
import { ForMany } from "./bulk_actions";
import { LastHour } from "./chart";
import { FilterFields } from "./filters";
import { everyRun, type Filters, NO_FILTERS, orderOf, type Search, searchFor, useRunPage } from "./search";

/** A page of its own, or with `workflow` a part of that workflow's page. */
export function Runs({ workflow }: { workflow?: string }) {
  const initial = { ...NO_FILTERS, workflow: workflow ?? "" };
  // The filters are kept in the history entry, so that Back from a run returns to the same list.
  const [filters, filter] = useState<Filters>(history.state?.filters ?? initial);
  const [bookmarks, open] = useState<string[]>([]);
  const [chosen, mark] = useState<ReadonlySet<string>>(new Set());
  const choice: Choice = { chosen, choose: (ids) => mark(new Set(ids)) };
  const turn = (pages: string[]) => (open(pages), choice.choose([]));
  const change = (changes: Partial<Filters>) => {
    history.replaceState({ filters: { ...filters, ...changes } }, "");
    filter({ ...filters, ...changes });
    turn([]);
  };
  const name = filters.workflow;
  const spec = useLoaded(
    async () => (name ? call("littlehorse.LittleHorse/GetLatestWfSpec", { name }) : undefined),
    [name],
  );
  const wanted = searchFor(filters, spec);
  const search = wanted instanceof Error ? undefined : wanted;
  const found = useRunPage(search, bookmarks.at(-1), !workflow);
  const [runs, next] = [found.answer?.results ?? [], found.answer?.bookmark];
  const openRun = () => {
    const id = runs.length === 1 ? idText(runs[0]!.id) : filters.id.trim();
    if (id && (runs.length <= 1 || runs.some((run) => idText(run.id) === id))) location.hash = link("runs", id);
  };
  const isFiltered = bookmarks.length > 0 || JSON.stringify(filters) !== JSON.stringify(initial);
  const isByTime = !search || orderOf(search).lastFirst;
  const content = (
    <>
      <LastHour workflow={name} />
      <FilterFields filters={filters} change={change} spec={spec.answer} isWorkflowFixed={!!workflow} open={openRun} />
      <Trouble of={wanted instanceof Error ? wanted : found.trouble} />
      {found.answer && runs.length === 0 && <NoRuns isFiltered={isFiltered} isPartial={!!next} />}
      {search && (
        <Chosen
          key={JSON.stringify([search, bookmarks])}
          {...choice}
          search={search}
          canBeMore={next !== undefined && runs.every((run) => chosen.has(idText(run.id)))}
        />
      )}
      {runs.length > 0 && <Table {...choice} runs={runs} />}
      {(next || bookmarks.length > 0) && (
        <nav class="pages" aria-label="Pages">
          {bookmarks.length > 0 && (
            <button onClick={() => turn(bookmarks.slice(0, -1))}>{isByTime ? "Newer" : "Previous"}</button>
          )}
          {next && <button onClick={() => turn([...bookmarks, next])}>{isByTime ? "Older" : "Next"}</button>}
        </nav>
      )}
    </>
  );
  if (workflow) return <Panel title="Runs">{content}</Panel>;
  return (
    <main>
      <Header title="Runs" />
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

interface Choice {
  chosen: ReadonlySet<string>;
  choose: (ids: Iterable<string>) => void;
}

/** The actions on the selected runs. It stays visible when an action removes them from the list. */
function Chosen({ chosen, choose, search, canBeMore }: Choice & { search: Search; canBeMore: boolean }) {
  const [isEvery, takeEvery] = useState(false);
  if (chosen.size === 0) return null;
  return (
    <div class="chosen" role="group" aria-label="Selected runs">
      <span>{isEvery ? "All that match" : `${chosen.size} selected`}</span>
      {canBeMore && !isEvery && <button onClick={() => takeEvery(true)}>Select all matching runs, on all pages</button>}
      <ForMany pages={() => (isEvery ? everyRun(search) : [[...chosen].map(idOf)])} done={() => choose([])} />
    </div>
  );
}

function Table({ runs, chosen, choose }: Choice & { runs: RunSummary[] }) {
  const ids = runs.map((run) => idText(run.id));
  const mayAct = !useContext(IsReadOnly);
  const areChosen = ids.every((id) => chosen.has(id));
  return (
    <table class="runs">
      <thead>
        <tr>
          <th class="choice" hidden={!mayAct}>
            <input
              type="checkbox"
              aria-label="Select all on this page"
              checked={areChosen}
              onChange={() => choose(areChosen ? [] : ids)}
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
        {runs.map((run, index) => {
          const id = ids[index]!;
          return (
            <tr key={id}>
              <td class="choice" hidden={!mayAct}>
                <input
                  type="checkbox"
                  aria-label={`Choose ${id}`}
                  checked={chosen.has(id)}
                  onChange={() => choose(chosen.has(id) ? [...chosen].filter((each) => each !== id) : [...chosen, id])}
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
            </tr>
          );
        })}
      </tbody>
    </table>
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
