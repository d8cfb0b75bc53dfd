/** The pages for forms, which the API calls user tasks: claim one, fill it in, and answer it. */

import { useState } from "preact/hooks";
import { call } from "../api/calls";
import { useCalled, useFollowed, useLoaded } from "../api/hooks";
import { idOf, idText } from "../api/ids";
import { Action, type Asked, Fields, valuesOf } from "../components/dialog";
import { Empty, Fact, Facts, Header, Panel, Trouble } from "../components/layout";
import { RunLinkById } from "../components/run_link";
import { Status } from "../components/status";
import { Time } from "../components/time";
import { plain, text } from "../components/values";
import type { UserTaskEvent, UserTaskRun, UserTaskRunId, UserTaskRunStatus } from "../contract";
import { link } from "../routes";

const AT_ONCE = 50;
const OPEN: UserTaskRunStatus[] = ["ASSIGNED", "UNASSIGNED"];

const user = {
  get id(): string {
    return localStorage.getItem("user") ?? "";
  },
  set id(name: string) {
    localStorage.setItem("user", name);
  },
};

export function People() {
  const [me, become] = useState(user.id);
  const assigned = useFollowed("littlehorse.LittleHorse/SearchUserTaskRun", { status: "ASSIGNED", limit: AT_ONCE });
  const free = useFollowed("littlehorse.LittleHorse/SearchUserTaskRun", { status: "UNASSIGNED", limit: AT_ONCE });
  const ids = [...(assigned.answer?.results ?? []), ...(free.answer?.results ?? [])];
  const tasks = useLoaded(
    () => Promise.all(ids.map((id) => call("littlehorse.LittleHorse/GetUserTaskRun", id))),
    [JSON.stringify(ids)],
  );
  const mine = tasks.answer?.filter((task) => me && task.userId === me) ?? [];
  const others = tasks.answer?.filter((task) => !mine.includes(task)) ?? [];
  return (
    <main>
      <Header title="Forms" description="The forms that runs wait for.">
        <label>
          I am
          <input
            value={me}
            placeholder="a user's id"
            onInput={(event) => become((user.id = event.currentTarget.value.trim()))}
          />
        </label>
      </Header>
      <Trouble of={assigned.trouble ?? free.trouble ?? tasks.trouble} />
      {tasks.answer && ids.length === 0 && (
        <Empty icon="person" title="There are no open forms.">
          A workflow opens one with <code>ask()</code>.
        </Empty>
      )}
      {mine.length > 0 && <List title="Waiting for me" tasks={mine} />}
      {others.length > 0 && <List title={mine.length > 0 ? "Waiting for others" : "Waiting"} tasks={others} />}
    </main>
  );
}

export function assigneeOf({ userId, userGroup }: UserTaskRun): string {
  return userId ?? (userGroup ? `anybody in ${userGroup}` : "anybody");
}

function List({ title, tasks }: { title: string; tasks: UserTaskRun[] }) {
  return (
    <Panel title={title}>
      <table>
        <thead>
          <tr>
            <th>Form</th>
            <th>Assignee</th>
            <th>State</th>
            <th>Created</th>
            <th>Run</th>
          </tr>
        </thead>
        <tbody>
          {tasks.map((task) => (
            <tr key={task.id?.userTaskGuid}>
              <td>
                <a href={link("people", idText(task.id?.wfRunId), task.id?.userTaskGuid ?? "")}>
                  {task.userTaskDefId?.name}
                </a>
              </td>
              <td>{assigneeOf(task)}</td>
              <td>
                <Status of={task.status ?? "UNASSIGNED"} />
              </td>
              <td>
                <Time of={task.scheduledTime} />
              </td>
              <td>
                <RunLinkById id={task.id?.wfRunId} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </Panel>
  );
}

export function Task({ run, guid }: { run: string; guid: string }) {
  const userTaskRunId: UserTaskRunId = { wfRunId: idOf(run), userTaskGuid: guid };
  const { answer: task, trouble } = useFollowed("littlehorse.LittleHorse/GetUserTaskRun", userTaskRunId);
  // The refusal of an answer must outlast the form, which closes when somebody else has answered it.
  const [refusal, tell] = useState<Error>();
  if (!task) return <main>{trouble ? <Trouble of={trouble} /> : <p class="faint">Loading…</p>}</main>;
  const isOpen = OPEN.includes(task.status ?? "UNASSIGNED");
  return (
    <main>
      <Header
        title={task.userTaskDefId?.name ?? ""}
        badge={<Status of={task.status ?? "UNASSIGNED"} />}
        path={
          <>
            <a href={link("people")}>Forms</a> / <a href={link("runs", run)}>{run}</a>
          </>
        }
      >
        {isOpen && <Give task={task} />}
      </Header>
      <Facts>
        <Fact name="Assignee">{assigneeOf(task)}</Fact>
        <Fact name="Created">
          <Time of={task.scheduledTime} />
        </Fact>
      </Facts>
      <Trouble of={trouble ?? refusal} />
      {task.notes && <p class="notice busy notes">{task.notes}</p>}
      <div class="split">
        {isOpen ? <Form key={task.scheduledTime} task={task} tell={tell} /> : <Results task={task} />}
        <Panel title="History">
          <History of={task.events ?? []} />
          <Comment task={task} />
        </Panel>
      </div>
    </main>
  );
}

function Give({ task }: { task: UserTaskRun }) {
  const [texts, change] = useState<Record<string, string>>({});
  const give = () =>
    call("littlehorse.LittleHorse/AssignUserTaskRun", {
      userTaskRunId: task.id,
      userId: texts.user || undefined,
      userGroup: texts.group || undefined,
      overrideClaim: true,
    });
  return (
    <Action name="Assign" question="Assign the form to a person, to a group, or to a person in a group." act={give}>
      <Fields
        of={[
          { name: "user", label: "Person", type: "STR" },
          { name: "group", label: "Group", type: "STR" },
        ]}
        texts={texts}
        changed={change}
      />
    </Action>
  );
}

function Comment({ task }: { task: UserTaskRun }) {
  const [comment, write] = useState("");
  const [trouble, tell] = useState<Error>();
  const add = async (event: Event) => {
    event.preventDefault();
    const by = { userTaskRunId: task.id, userId: user.id || task.userId || "somebody" };
    await call("littlehorse.LittleHorse/PutUserTaskRunComment", { ...by, comment }).then(() => write(""), tell);
  };
  return (
    <form class="comment" onSubmit={add}>
      <label>
        Comment
        <input value={comment} required onInput={(event) => write(event.currentTarget.value)} />
      </label>
      <button>Add</button>
      <Trouble of={trouble} />
    </form>
  );
}

function Form({ task, tell }: { task: UserTaskRun; tell: (refusal?: Error) => void }) {
  const form = useCalled("littlehorse.LittleHorse/GetUserTaskDef", task.userTaskDefId!);
  const saved = Object.entries(task.results ?? {}).map(([name, value]) => [name, text(plain(value))]);
  const [texts, change] = useState<Record<string, string>>(() => Object.fromEntries(saved));
  const [me, become] = useState(user.id || (task.userId ?? ""));
  const userTaskRunId = task.id!;
  const asked = (form.answer?.fields ?? []).map((field): Asked => ({
    name: field.name!,
    label: field.displayName || field.name!,
    type: field.type ?? "JSON_OBJ",
    isRequired: field.required,
    hint: field.description,
  }));
  const act = (work: () => Promise<unknown>) => work().then(() => tell(undefined), tell);
  const given = () => ({ userTaskRunId, userId: me, results: valuesOf(asked, texts) });
  return (
    <form
      class="panel"
      onSubmit={(event) => {
        event.preventDefault();
        void act(() =>
          call("littlehorse.LittleHorse/CompleteUserTaskRun", { ...given(), scheduledTime: task.scheduledTime }),
        );
      }}
    >
      <h2>Form</h2>
      {form.answer?.description && <p>{form.answer.description}</p>}
      <Trouble of={form.trouble} />
      <Fields of={asked} texts={texts} changed={change} />
      <label>
        <span>Answered by</span>
        <input value={me} required onInput={(event) => become((user.id = event.currentTarget.value.trim()))} />
      </label>
      <footer>
        {task.userId !== me && me && (
          <button
            type="button"
            onClick={() =>
              act(() =>
                call("littlehorse.LittleHorse/AssignUserTaskRun", { userTaskRunId, userId: me, overrideClaim: false }),
              )
            }
          >
            Claim
          </button>
        )}
        <button
          type="button"
          disabled={!me}
          onClick={() => act(() => call("littlehorse.LittleHorse/SaveUserTaskRunProgress", given()))}
        >
          Save
        </button>
        <button class="primary">Answer</button>
        <Action
          name="Cancel the form"
          question="The form is closed, and its step fails in the run."
          isDangerous
          act={() => call("littlehorse.LittleHorse/CancelUserTaskRun", { userTaskRunId })}
        />
      </footer>
    </form>
  );
}

function Results({ task }: { task: UserTaskRun }) {
  return (
    <Panel title="Answers">
      <Facts>
        {Object.entries(task.results ?? {}).map(([name, value]) => (
          <Fact name={name}>{text(plain(value))}</Fact>
        ))}
      </Facts>
    </Panel>
  );
}

function told(event: UserTaskEvent): string {
  if (event.assigned) return `assigned to ${event.assigned.newUserId ?? event.assigned.newUserGroup ?? "anybody"}`;
  if (event.saved) return `saved by ${event.saved.userId}`;
  if (event.commentAdded) return `${event.commentAdded.userId}: ${event.commentAdded.comment}`;
  if (event.taskExecuted) return "a reminder was sent";
  if (event.cancelled) return event.cancelled.message || "cancelled";
  if (event.completed) return "answered";
  return "changed";
}

function History({ of }: { of: UserTaskEvent[] }) {
  if (of.length === 0) return null;
  return (
    <ul class="entries" tabIndex={0}>
      {of.map((event) => (
        <li>
          <Time of={event.time} /> {told(event)}
        </li>
      ))}
    </ul>
  );
}
