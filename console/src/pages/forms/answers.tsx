/** Everybody's answered forms, for an auditor. */

import { useEffect, useRef, useState } from "preact/hooks";
import { call, fullPage } from "../../api/calls";
import { useCommand, useLoaded, useRequested } from "../../api/hooks";
import { idText } from "../../api/ids";
import { READING, useAllowed } from "../../api/permissions";
import { Empty, Trouble } from "../../components/layout";
import { Pager, usePages } from "../../components/pager";
import { usePeriod } from "../../components/period";
import { counted } from "../../components/run_link";
import { Time } from "../../components/time";
import type { AnsweredForm, ListAnswersRequest } from "../../contract";
import { isObject, type JsonObject, parseJson } from "../../fields/documents";
import { labelOf } from "../../fields/schema";
import { link, useQuery } from "../../routes";
import { WorkflowChoice } from "../runs/filters";
import { changedFields, Results } from "./answer";
import { Details } from "./page";
import { actorText, formLink } from "./parts";

const PAGE_ANSWERS = 25;
const EXPORTED_AT_ONCE = 1000;
const FILES = { CSV: "answers.csv", JSON_LINES: "answers.jsonl" };

export function Answers() {
  const period = usePeriod("Answered", "at any time");
  const [{ user, workflow }, filter] = useQuery({ user: "", workflow: "" });
  const type = (user: string) => filter({ user });
  const choose = (workflow: string) => filter({ workflow });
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
            onInput={(event) => type(event.currentTarget.value)}
          />
        </label>
        {mayReadRuns && <WorkflowChoice value={workflow} changed={choose} />}
        <Export key={JSON.stringify(search)} search={search} />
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
            {answer.results.map((each) => (
              <Row key={formLink(each.id)} of={each} mayReadRun={mayReadRuns} />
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
  const scalars = Object.entries(values).filter(([, each]) => each !== null && !isObject(each) && !Array.isArray(each));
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

/** The cluster writes the lines, so the file equals that of `konik form export`. Only a complete file is saved. */
function Export({ search }: { search: ListAnswersRequest }) {
  const { run, isBusy, trouble } = useCommand();
  const [progress, report] = useState("");
  const isStopped = useRef(false);
  const stop = () => void (isStopped.current = true);
  useEffect(() => stop, []);
  const save = async (format: keyof typeof FILES) => {
    const parts: Blob[] = [];
    let count = 0;
    let bookmark: string | undefined;
    isStopped.current = false;
    do {
      report(`${counted(count, "answer")} so far…`);
      const page = await call("konik.v1.Forms/ListAnswers", { ...search, format, limit: EXPORTED_AT_ONCE, bookmark });
      if (isStopped.current) return report("");
      const lines = page.results?.map((each) => each.line!) ?? [];
      parts.push(new Blob([page.header ?? "", ...lines]));
      count += lines.length;
      bookmark = page.bookmark;
    } while (bookmark);
    const href = URL.createObjectURL(new Blob(parts));
    Object.assign(document.createElement("a"), { href, download: FILES[format] }).click();
    URL.revokeObjectURL(href);
    report(`${counted(count, "answer")} exported.`);
  };
  return (
    <div class="actions export">
      <span role="status" class={trouble ? "trouble" : "faint"}>
        {trouble ? `Nothing was exported: ${trouble.message}` : progress}
      </span>
      {isBusy && <button onClick={stop}>Stop</button>}
      <button disabled={isBusy} onClick={() => run(() => save("CSV"))}>
        Export CSV
      </button>
      <button disabled={isBusy} onClick={() => run(() => save("JSON_LINES"))}>
        Export JSON lines
      </button>
    </div>
  );
}
