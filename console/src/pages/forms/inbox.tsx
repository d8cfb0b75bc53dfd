/** The inbox: the forms of the user and of the user's groups, the most urgent first. */

import { useContext, useEffect, useMemo } from "preact/hooks";
import { call, fullPage } from "../../api/calls";
import { useCurrent } from "../../api/hooks";
import { CurrentCaller, READING, useAllowed, useLoginName } from "../../api/permissions";
import { Empty, Header, Trouble } from "../../components/layout";
import { Pager, usePages } from "../../components/pager";
import { RunLinkById } from "../../components/run_link";
import { Time } from "../../components/time";
import type { FormList, ListFormsRequest_Box as Box, UserTaskRun } from "../../contract";
import { link, PAGE, useQuery } from "../../routes";
import { Answers } from "./answers";
import { MoveForms, useLedGroups, useMayAssign } from "./assignment";
import { assigneeOf, Due, formLink, isSameUser, titleOf, turnoutText, useUser } from "./parts";

const PAGE_FORMS = 25;
const HOUR_MS = 3_600_000;

const BOXES: Record<Box, { title: string; empty: string }> = {
  MINE: { title: "Mine", empty: "No form is assigned to you." },
  GROUPS: { title: "My groups", empty: "Your groups have no unclaimed forms." },
  OPEN: { title: "All open", empty: "There are no open forms." },
  ANSWERED: { title: "Answered", empty: "You have answered no forms." },
};

const DUE = [
  { name: "overdue", text: "overdue", hours: 0 },
  { name: "hour", text: "within an hour", hours: 1 },
  { name: "day", text: "within a day", hours: 24 },
  { name: "week", text: "within a week", hours: 7 * 24 },
];

const NO_FILTERS = { title: "", name: "", due: "", user: "", group: "" };

type Filters = typeof NO_FILTERS;

/** `tab` is a box in lower case, or `answers`. Without it, the first box that has open forms is shown. */
export function Inbox({ tab }: { tab?: string }) {
  const { user, field } = useUser();
  const hasGroups = !!useContext(CurrentCaller)?.groups;
  const hasOwnBoxes = useAllowed("ACL_USER_TASK", ["ANSWER", "READ"]);
  const mayAudit = useAllowed("ACL_USER_TASK", READING);
  const isAudit = mayAudit && tab === "answers";
  const boxes = (Object.keys(BOXES) as Box[]).filter(
    (box) => box === "OPEN" || (hasOwnBoxes && (box === "GROUPS" ? hasGroups : user)),
  );
  const requestOf = (box: Box) => ({ box, userId: box === "MINE" || box === "ANSWERED" ? user : undefined });
  const { answer, trouble, again } = useCurrent(async () => {
    const count = async (box: Box) =>
      [box, await call("konik.v1.Forms/ListForms", { ...requestOf(box), limit: 0 })] as const;
    return { user, counts: new Map(await Promise.all(boxes.map(count))) };
  }, [user, hasGroups]);
  const counts = answer?.user === user ? answer.counts : undefined;
  // It is chosen once, so that a new form does not change the tab under the user's hand.
  const first = useMemo(
    () => counts && (boxes.find((box) => box !== "ANSWERED" && counts.get(box)?.count) ?? boxes[0]),
    [!counts, user, tab],
  );
  const [query, change] = useQuery({ ...NO_FILTERS, box: "", [PAGE]: "" });
  const current = isAudit ? undefined : (boxes.find((box) => box.toLowerCase() === (tab ?? query.box)) ?? first);
  // Without their box in the address, a reload could apply the filters and the page to another one.
  const needsBox = !tab && !query.box && Object.values(query).some(Boolean);
  useEffect(() => {
    if (needsBox && current) change({ box: current.toLowerCase(), [PAGE]: query[PAGE] });
  }, [needsBox, current]);
  return (
    <main class="forms">
      <Header title="Forms">
        {field}
        {useMayAssign() && <MoveForms done={again} />}
      </Header>
      <nav class="tabs" aria-label="Inbox">
        {boxes.map((box) => (
          <a key={box} href={link("forms", box.toLowerCase())} aria-current={box === current ? "page" : undefined}>
            {BOXES[box].title} {counts?.has(box) && <span class="tag">{countText(counts.get(box)!)}</span>}
          </a>
        ))}
        {mayAudit && (
          <a href={link("forms", "answers")} aria-current={isAudit ? "page" : undefined}>
            All answers
          </a>
        )}
      </nav>
      {isAudit ? (
        <Answers />
      ) : current ? (
        <Forms key={`${current}/${user}`} {...requestOf(current)} total={counts?.get(current)} />
      ) : (
        <Trouble of={trouble} />
      )}
    </main>
  );
}

function countText({ count, isCountCapped }: FormList): string {
  return `${Number(count ?? 0).toLocaleString()}${isCountCapped ? "+" : ""}`;
}

function Forms({ box, userId, total }: { box: Box; userId?: string; total?: FormList }) {
  const [filters, filter] = useQuery<Filters>(NO_FILTERS);
  const search = JSON.stringify(filters);
  const pages = usePages();
  const isReader = useAllowed("ACL_USER_TASK", READING);
  const { answer, trouble } = useCurrent(() => {
    const { title, name, user, group } = filters;
    const due = DUE.find(({ name }) => name === filters.due);
    const request = {
      box,
      // A lead may not list all forms of a person, only filter those of the groups.
      userId: userId ?? (isReader ? user.trim() : undefined),
      assignee: user.trim(),
      userGroups: group.trim() ? [group.trim()] : [],
      title: title.trim(),
      name: name.trim(),
      dueBefore: due && new Date(Date.now() + due.hours * HOUR_MS).toJSON(),
    };
    return fullPage("konik.v1.Forms/ListForms", { ...request, limit: PAGE_FORMS, bookmark: pages.bookmark });
  }, [search, pages.bookmark, total?.count]);
  const { results: forms = [], bookmark: next } = answer ?? {};
  const isFiltered = Object.values(filters).some(Boolean);
  const order = box === "ANSWERED" ? "the latest first" : "the most urgent first";
  return (
    <>
      <FilterFields box={box} of={filters} changed={filter} forms={forms} />
      <Trouble of={trouble} />
      <p class="faint" role="status">
        {answer && total?.count && `${forms.length} of ${countText(total)} shown, ${order}. `}
        {isFiltered && (
          <button class="small" onClick={() => filter(NO_FILTERS)}>
            Clear the filters
          </button>
        )}
      </p>
      {forms.length > 0 ? (
        <Table of={forms} areAnswered={box === "ANSWERED"} />
      ) : !answer ? null : next ? (
        <Empty icon="search" title="No match so far. The search continues on the next page." />
      ) : pages.number > 1 ? (
        <Empty icon="search" title="There are no further forms." />
      ) : isFiltered ? (
        <Empty icon="search" title="No form matches." />
      ) : (
        <Empty icon="check" title={BOXES[box].empty} />
      )}
      <Pager of={pages} next={next} label="Forms" />
    </>
  );
}

function FilterFields(props: {
  box: Box;
  of: Filters;
  changed: (some: Partial<Filters>) => void;
  forms: UserTaskRun[];
}) {
  const { box, of: filters, changed } = props;
  const groups = useContext(CurrentCaller)?.groups ?? [];
  const isReader = useAllowed("ACL_USER_TASK", READING);
  const isLead = useLedGroups().length > 0;
  // The cluster lists the forms of a user plus those of a group, so each of these two filters replaces the other.
  const field = (key: keyof Filters, replaced?: Partial<Filters>) => ({
    value: filters[key],
    onInput: (event: { currentTarget: { value: string } }) =>
      changed({ ...replaced, [key]: event.currentTarget.value }),
  });
  return (
    <div class="filters" role="search">
      <label>
        Title
        <input type="search" {...field("title")} />
      </label>
      <label>
        Kind
        <input type="search" list="kinds" placeholder="any" {...field("name")} />
      </label>
      <datalist id="kinds">
        {[...new Set(props.forms.map((form) => form.userTaskDefId?.name))].map((name) => (
          <option value={name} />
        ))}
      </datalist>
      {box !== "ANSWERED" && (
        <label>
          Due
          <select {...field("due")}>
            <option value="">any</option>
            {DUE.map(({ name, text }) => (
              <option value={name}>{text}</option>
            ))}
          </select>
        </label>
      )}
      {box === "GROUPS" && groups.length > 1 && (
        <label>
          Group
          <select {...field("group")}>
            <option value="">all of mine</option>
            {groups.map((name) => (
              <option>{name}</option>
            ))}
          </select>
        </label>
      )}
      {box === "OPEN" && (isReader || isLead) && (
        <label>
          Assignee
          <input type="search" placeholder="anybody" {...field("user", { group: "" })} />
        </label>
      )}
      {box === "OPEN" && isReader && (
        <label>
          Or group
          <input type="search" placeholder="any" {...field("group", { user: "" })} />
        </label>
      )}
    </div>
  );
}

function Table({ of: forms, areAnswered }: { of: UserTaskRun[]; areAnswered: boolean }) {
  const mayReadRuns = useAllowed("ACL_WORKFLOW", READING);
  const login = useLoginName();
  const when = areAnswered ? "Answered" : "Due";
  return (
    <table class="inbox">
      <thead>
        <tr>
          <th>Form</th>
          <th>{when}</th>
          <th>Assignee</th>
          <th>Created</th>
          {mayReadRuns && <th>Run</th>}
        </tr>
      </thead>
      <tbody>
        {forms.map((task) => (
          <tr key={formLink(task.id)}>
            <td>
              <a href={formLink(task.id, task.scheduledTime)}>{titleOf(task)}</a>
              {!!task.seats && (
                <>
                  {" "}
                  <span class="tag">{turnoutText(task)}</span>
                </>
              )}
              {task.hasDraft && (
                <>
                  {" "}
                  <span class="tag">draft</span>
                </>
              )}
              <span class="detail clamp">{task.title ? task.userTaskDefId?.name : task.notes}</span>
              {task.excluded?.some((name) => isSameUser(name, login)) && (
                <span class="detail">Somebody else must answer it.</span>
              )}
            </td>
            <td data-label={when}>
              {areAnswered ? <Time of={task.events?.at(-1)?.time} /> : <Due of={task.dueTime} />}
            </td>
            <td data-label="Assignee">{assigneeOf(task)}</td>
            <td>
              <Time of={task.scheduledTime} />
            </td>
            {mayReadRuns && (
              <td>
                <RunLinkById id={task.id?.wfRunId} />
              </td>
            )}
          </tr>
        ))}
      </tbody>
    </table>
  );
}
