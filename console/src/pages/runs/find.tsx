/** The search for a name, an address or an id in all workflows and jobs. */

import { useLayoutEffect, useState } from "preact/hooks";
import { fullPage } from "../../api/calls";
import { useRequested } from "../../api/hooks";
import { idText } from "../../api/ids";
import { Icon } from "../../components/icons";
import { Empty, Header, Trouble } from "../../components/layout";
import { Pager, usePages } from "../../components/pager";
import { RunLink } from "../../components/run_link";
import { Status, summaryStatus } from "../../components/status";
import { Time } from "../../components/time";
import type { RunMatch } from "../../contract";
import { link } from "../../routes";
import { WorkflowChoice } from "./filters";
import { Steps } from "./list";

const PAGE_MATCHES = 25;

/** `current` is the text whose results are shown. Entering it again calls `repeat`. */
export function FindBox({ current = "", repeat }: { current?: string; repeat: () => void }) {
  const [text, type] = useState(current);
  useLayoutEffect(() => type(current), [current]);
  const find = (event: Event) => {
    event.preventDefault();
    if (!text.trim()) return;
    if (text.trim() === current) repeat();
    else location.hash = link("find", text.trim());
  };
  return (
    <form class="find" role="search" onSubmit={find}>
      <Icon name="search" />
      <input
        type="search"
        aria-label="Find"
        placeholder="Find a name or id"
        value={text}
        onInput={(event) => type(event.currentTarget.value)}
      />
    </form>
  );
}

export function Matches({ text, workflow = "" }: { text: string; workflow?: string }) {
  const pages = usePages();
  const request = { text, wfSpecName: workflow, limit: PAGE_MATCHES, bookmark: pages.bookmark };
  const { answer, trouble } = useRequested(request, () => fullPage("konik.v1.Overview/FindRuns", request));
  return (
    <main>
      <Header title={`Runs that match “${text}”`} description="Exact matches come first, with their newest run on top.">
        <WorkflowChoice value={workflow} changed={(name) => (location.hash = link("find", text, name))} />
      </Header>
      <Trouble of={trouble} />
      {answer?.incomplete && (
        <p class="notice still" role="status">
          Some runs were not searched. {distinct(answer.reasons).join(" ")}
        </p>
      )}
      {!answer ? (
        !trouble && <p class="faint">Searching…</p>
      ) : answer.results?.length ? (
        <Table of={answer.results} />
      ) : answer.bookmark ? (
        <Empty icon="search" title="No match so far. The search continues on the next page." />
      ) : (
        <Empty icon="search" title={emptyTitle(pages.number, answer.incomplete)}>
          Type the start of an id, or words of a stage, an indexed input or a searchable variable, in any order. Masked
          values are never found.
        </Empty>
      )}
      {answer?.unsearched && (
        <p class="faint">These inputs are not searchable: {distinct(answer.unsearched).join(", ")}.</p>
      )}
      <Pager of={pages} next={answer?.bookmark} label="Matches" />
    </main>
  );
}

/** Each partition gives its own list. */
function distinct(texts?: string[]): string[] {
  return [...new Set(texts)];
}

function emptyTitle(page: number, isIncomplete = false): string {
  if (isIncomplete) return "No searched run matches.";
  return page > 1 ? "There are no further runs." : "No run matches.";
}

function Table({ of: matches }: { of: RunMatch[] }) {
  return (
    <table class="runs">
      <thead>
        <tr>
          <th>Run</th>
          <th>Match</th>
          <th>Workflow</th>
          <th>State</th>
          <th>Step or cause</th>
          <th>Started</th>
        </tr>
      </thead>
      <tbody>
        {[...Map.groupBy(matches, ({ run }) => idText(run?.id))].map(([id, [best]]) => {
          const { run = {}, field = "id", value } = best!;
          return (
            <tr key={id}>
              <td>
                <RunLink id={run.id} inputs={run.inputs} />
              </td>
              <td>
                <mark>{value}</mark> <span class="detail">{field}</span>
              </td>
              <td class="nowrap">{run.wfSpecId?.name}</td>
              <td>
                <Status of={summaryStatus(run)} />
              </td>
              <td>
                <Steps of={run} />
              </td>
              <td>
                <Time of={run.startTime} />
              </td>
            </tr>
          );
        })}
      </tbody>
    </table>
  );
}
