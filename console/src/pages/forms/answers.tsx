/** Everybody's answered forms, for an auditor. */

import { useState } from "preact/hooks";
import { call, fullPage } from "../../api/calls";
import { useLoaded, useRequested } from "../../api/hooks";
import { idText } from "../../api/ids";
import { READING, useAllowed } from "../../api/permissions";
import { Export } from "../../components/export";
import { Empty, Trouble } from "../../components/layout";
import { Pager, usePages } from "../../components/pager";
import { usePeriod } from "../../components/period";
import { Time } from "../../components/time";
import type { AnsweredForm } from "../../contract";
import { isObject, type JsonObject, parseJson } from "../../fields/documents";
import { labelOf } from "../../fields/schema";
import { Details } from "../../fields/forms";
import { link, useQuery } from "../../routes";
import { WorkflowChoice } from "../runs/filters";
import { changedFields, Results } from "./answer";
import { actorText, formLink } from "./parts";

const PAGE_ANSWERS = 25;

export function Answers() {
  const period = usePeriod("Answered", "at any time");
  const [{ user, workflow }, filter] = useQuery({ user: "", workflow: "" });
  const mayReadRuns = useAllowed("ACL_WORKFLOW", READING);
  const search = { since: period.since, until: period.until, userId: user.trim(), wfSpecName: workflow };
  const pages = usePages();
  const request = { ...search, limit: PAGE_ANSWERS, bookmark: pages.bookmark };
  const { answer, trouble } = useRequested(request, () => fullPage("konik.v1.Forms/ListAnswers", request));
  return (
    <>
      <div class="filters" role="search">
        {period.fields}
        <label>
          Person
          <input
            type="search"
            placeholder="a whole user name"
            value={user}
            onInput={(event) => filter({ user: event.currentTarget.value })}
          />
        </label>
        {mayReadRuns && <WorkflowChoice value={workflow} changed={(workflow) => filter({ workflow })} />}
        <Export list={{ answers: search }} />
      </div>
      <Trouble of={period.trouble ?? trouble} />
      {answer?.results?.length ? (
        <table class="answers">
          <thead>
            <tr>
              <th>Form</th>
              <th>Answered by</th>
              <th>Answer</th>
              <th>Run</th>
            </tr>
          </thead>
          <tbody>
            {answer.results.map((form) => (
              <Row key={formLink(form.id)} of={form} mayReadRun={mayReadRuns} />
            ))}
          </tbody>
        </table>
      ) : answer?.bookmark ? (
        <Empty icon="search" title="No match so far. The search continues on the next page." />
      ) : (
        answer && <Empty icon="search" title={`No ${pages.number > 1 ? "further " : ""}answer matches.`} />
      )}
      <Pager of={pages} next={answer?.bookmark} label="Answers" isByTime />
    </>
  );
}

function Row({ of: form, mayReadRun }: { of: AnsweredForm; mayReadRun: boolean }) {
  const [isOpen, open] = useState(false);
  const { initial, values } = parseJson(form.json!) as { initial?: JsonObject; values: JsonObject };
  const scalars = Object.entries(values).filter(([, part]) => part !== null && !isObject(part) && !Array.isArray(part));
  const changed = changedFields(initial ?? {}, values);
  const run = idText(form.id?.wfRunId);
  return (
    <>
      <tr>
        <td>
          <button class="expander" aria-expanded={isOpen} onClick={() => open(!isOpen)}>
            {form.title || form.name}
          </button>
        </td>
        <td>
          {actorText(form.userId, form.caller)}
          <span class="detail">
            <Time of={form.answeredTime} />
          </span>
        </td>
        <td>
          <span class="clamp">{scalars.map(([name, value]) => `${labelOf(name)}: ${value}`).join(" · ")}</span>
          {changed.length > 0 && <span class="detail changed">Changed: {changed.map(labelOf).join(", ")}</span>}
        </td>
        <td>
          <a class="id" href={mayReadRun ? link("runs", run) : undefined}>
            {run}
          </a>
          <span class="detail">{form.wfSpecName}</span>
        </td>
      </tr>
      {isOpen && <Expansion of={form} />}
    </>
  );
}

function Expansion({ of: { id, scheduledTime } }: { of: AnsweredForm }) {
  const request = { userTaskRunId: id, scheduledTime };
  const { answer: form, trouble } = useLoaded(() => call("konik.v1.Forms/GetForm", request), []);
  return (
    <tr class="expansion">
      <td colSpan={4}>
        <Trouble of={trouble} />
        {form && (
          <div>
            <Details form={form} title="Shown" />
            <Results form={form} />
          </div>
        )}
        <a href={formLink(id, scheduledTime)}>The form's history and comments</a>
      </td>
    </tr>
  );
}
