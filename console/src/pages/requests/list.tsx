/** The list of a requester's runs. */

import { NEWEST } from "../../api/calls";
import { useCalled } from "../../api/hooks";
import { Empty, Header, Trouble } from "../../components/layout";
import { Pager, usePages } from "../../components/pager";
import { Time } from "../../components/time";
import type { OwnRun } from "../../contract";
import { isObject, type Json, MASK, parseJson } from "../../fields/documents";
import { link } from "../../routes";
import { RequestStatus, titleFor } from "./parts";

const PAGE_REQUESTS = 25;
const VALUES_SHOWN = 3;

export function Requests() {
  const pages = usePages();
  const request = { limit: PAGE_REQUESTS, bookmark: pages.bookmark };
  // A port serves only a few live queries, and a company has many requesters.
  const { answer, trouble } = useCalled("konik.v1.Runs/ListOwnRuns", request, NEWEST);
  return (
    <main class="forms requests">
      <Header title="My requests" />
      <Trouble of={trouble} />
      {answer?.results ? (
        <Table of={answer.results} />
      ) : (
        answer && (
          <Empty
            icon="runs"
            title={pages.number > 1 || answer.bookmark ? "This page is empty." : "You have no requests."}
          >
            <a href={link("new")}>Make a request</a>
          </Empty>
        )
      )}
      <Pager of={pages} next={answer?.bookmark} label="Requests" isByTime />
    </main>
  );
}

function Table({ of: runs }: { of: OwnRun[] }) {
  return (
    <table class="inbox">
      <thead>
        <tr>
          <th>Request</th>
          <th>Status</th>
          <th>Stage or outcome</th>
          <th>Sent</th>
        </tr>
      </thead>
      <tbody>
        {runs.map((run) => (
          <tr key={run.id!.id}>
            <td>
              <a href={link("requests", run.id!.id!)}>{titleFor(run.wfSpecName)}</a>
              <span class="detail clamp">{gist(run.inputs)}</span>
            </td>
            <td data-label="Status">
              <RequestStatus of={run} />
            </td>
            {run.endTime ? (
              <td data-label="Outcome">{gist(run.outcome?.json) || run.outcome?.failureMessage || "–"}</td>
            ) : (
              <td data-label="Stage">{run.stage || "–"}</td>
            )}
            <td data-label="Sent">
              <Time of={run.startTime} />
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

/** The first strings and numbers of a JSON document. */
function gist(text = "null"): string {
  const leaves = (value: Json): string[] => {
    if (Array.isArray(value)) return value.flatMap(leaves);
    if (!isObject(value)) return value === null || typeof value === "boolean" ? [] : [String(value)];
    if (isObject(value.content) && value.content.$stored) return [String(value.name)];
    return Object.entries(value).flatMap(([key, part]) => (key.startsWith("$") ? [] : leaves(part)));
  };
  return leaves(parseJson(text))
    .filter((leaf) => leaf && leaf !== MASK)
    .slice(0, VALUES_SHOWN)
    .join(" · ");
}
