/** A run for people who do not read its code: its stage, its inputs, and one list of what has happened. */

import type { ComponentChildren } from "preact";
import { call, everyPage, Refusal } from "../../api/calls";
import { useCalled, useCurrent, useLoaded } from "../../api/hooks";
import { idText } from "../../api/ids";
import { isReceivedMasked } from "../../api/masking";
import { Fact, Facts, Header, Panel, Trouble } from "../../components/layout";
import { Linked } from "../../components/linked";
import { runStatus, Status } from "../../components/status";
import { Deadline, Time } from "../../components/time";
import type {
  ExternalEvent,
  ExternalEventId,
  Form,
  RunAction,
  UserTaskRun,
  VariableValue,
  WfRun,
  WfRunId,
} from "../../contract";
import { documentOf, MASK } from "../../fields/documents";
import { FileRoutes, filesAt } from "../../fields/files";
import { inputsOf, schemasOf } from "../../fields/inputs";
import { Field, labelOf, parseSchema } from "../../fields/schema";
import { Shown, ShownParts } from "../../fields/shown";
import { link } from "../../routes";
import { Results } from "../forms/answer";
import { actorText, assigneeOf, fileRoutesOf, formLink, isOpen, titleOf } from "../forms/parts";
import { Erased } from "./erasure";

const CHILDREN_MAX = 25;
const ANSWERS_MAX = 50;
const UNTYPED = new Field({});

export function Case({ run }: { run: WfRun }) {
  const [id, name] = [idText(run.id), run.wfSpecId?.name ?? ""];
  const summary = useCalled("konik.v1.Overview/ListRuns", { wfSpecName: name, idPrefix: id, limit: 1 }).answer
    ?.results?.[0];
  const { answer: records, trouble } = useCurrent(() => recordsOf(run), [run]);
  const open = records?.runs.flatMap((each) => each.forms.filter(isOpen)) ?? [];
  const [root] = run.threadRuns ?? [];
  return (
    <main class="forms">
      <Header
        title={summary?.inputs?.map((each) => each.text).join(" · ") || id}
        badge={<Status of={runStatus(run)} />}
        path={
          <>
            <a href={link("runs")}>Runs</a> / {name} / {id}
          </>
        }
      >
        <a href={link("runs", id, "steps")}>Steps and code</a>
      </Header>
      <Facts>
        {summary?.stage && <Fact name="Stage">{summary.stage}</Fact>}
        <Fact name="Started">
          <Time of={run.startTime} />
        </Fact>
        {open.length > 0 && (
          <Fact name="Waiting for">
            {[...Map.groupBy(open, (each) => `${titleOf(each)} (${assigneeOf(each)})`)].map(([text, [first]]) => (
              <div>
                <a href={formLink(first!.id, first!.scheduledTime)}>{text}</a>
                {first!.dueTime && (
                  <span class="detail">
                    due <Deadline of={first!.dueTime} />
                  </span>
                )}
              </div>
            ))}
          </Fact>
        )}
        {run.failure && <Fact name="Outcome">{root?.errorMessage ?? run.failure.failureName}</Fact>}
      </Facts>
      <Erased run={run} />
      <Trouble of={trouble} />
      <FileRoutes.Provider value={{ fetch: filesAt("runs", id) }}>
        <div class="case">
          {!run.erasure && <Inputs run={run} />}
          <div class="answer">
            <Panel title="What has happened" note={records?.note}>
              <ul class="entries history">
                {records?.runs
                  .flatMap(entriesOf)
                  .toSorted((one, other) => Date.parse(one.time) - Date.parse(other.time))
                  .map(({ key, time, content }) => (
                    <li key={key}>
                      <Time of={time} /> {content}
                    </li>
                  ))}
              </ul>
            </Panel>
          </div>
        </div>
      </FileRoutes.Provider>
    </main>
  );
}

function Inputs({ run }: { run: WfRun }) {
  const schemas = useLoaded(() => schemasOf(run.wfSpecId!), [JSON.stringify(run.wfSpecId)]).answer;
  const { answer, trouble } = useLoaded(() => inputsOf(run), [run]);
  const parts = parseSchema(schemas?.inputs).parts();
  const values = [...(answer?.values ?? [])].map(([name, value]) => [name, documentOf(value)]);
  const [root] = run.threadRuns ?? [];
  return (
    <div>
      <Panel title={answer?.areCurrent ? "Current values" : "Inputs"}>
        <Trouble of={trouble} />
        {answer && <ShownParts of={parts} value={Object.fromEntries(values)} />}
      </Panel>
      {root?.output && documentOf(root.output) !== null && (
        <Panel title="Result">
          <Shown field={parseSchema(schemas?.result)} value={documentOf(root.output)} />
        </Panel>
      )}
    </div>
  );
}

/** What the caller may not read is left out, and the list says so. */
async function recordsOf(run: WfRun) {
  let isPartial = false;
  const unlessDenied = (error: unknown) => {
    if (!(error instanceof Refusal && ["permission_denied", "not_found"].includes(error.code))) throw error;
    isPartial = true;
    return undefined;
  };
  const read = async (wfRunId: WfRunId) => {
    const [own, actions, forms, events] = await Promise.all([
      call("littlehorse.LittleHorse/GetWfRun", wfRunId).catch(unlessDenied),
      everyPage("konik.v1.Runs/ListRunActions", { wfRunId, withDetails: true, withEvents: true }).catch(unlessDenied),
      everyPage("littlehorse.LittleHorse/ListUserTaskRuns", { wfRunId }).catch(unlessDenied),
      everyPage("littlehorse.LittleHorse/ListExternalEvents", { wfRunId }).catch(unlessDenied),
    ]);
    isPartial ||= !!actions?.hasHiddenForms || !!actions?.hasDroppedSteps;
    const answered = (forms?.results ?? []).filter((each) => each.status === "DONE").slice(-ANSWERS_MAX);
    const names = [...new Set(events?.results?.map((each) => each.id?.externalEventDefId?.name))];
    const masks = await Promise.all(names.map((name) => isReceivedMasked(name).catch(() => true)));
    return {
      run: own,
      isChild: wfRunId !== run.id,
      actions: actions?.results ?? [],
      forms: forms?.results ?? [],
      answers: await Promise.all(
        answered.map(({ id }) => call("konik.v1.Forms/GetForm", { userTaskRunId: id }).catch(unlessDenied)),
      ),
      events: (events?.results ?? []).map((each) =>
        !own || own.masked || masks[names.indexOf(each.id?.externalEventDefId?.name)]
          ? { ...each, content: { str: MASK } }
          : each,
      ),
    };
  };
  const search = { parentWfRunId: run.id, showFullTree: true, limit: CHILDREN_MAX };
  const children = await call("littlehorse.LittleHorse/SearchWfRun", search).catch(unlessDenied);
  // The search goes by the ids' text, so it also finds the unrelated run "order_17" for the run "order".
  const descendants = (children?.results ?? []).filter((id) => isBelow(id, run.id!));
  const runs = await Promise.all([run.id!, ...descendants].map(read));
  const notes = [
    isPartial && "Parts that you may not read, or that are no longer stored, are left out.",
    children?.bookmark && `Only the first ${CHILDREN_MAX} child runs are included.`,
  ];
  return { runs, note: notes.filter(Boolean).join(" ") };
}

function isBelow({ parentWfRunId: parent }: WfRunId, ancestor: WfRunId): boolean {
  return !!parent && (idText(parent) === idText(ancestor) || isBelow(parent, ancestor));
}

interface Entry {
  key: string;
  time: string;
  content: ComponentChildren;
}

function entriesOf({
  run,
  isChild,
  actions,
  forms,
  answers,
  events,
}: Awaited<ReturnType<typeof recordsOf>>["runs"][0]): Entry[] {
  const answerTo = ({ form }: RunAction) =>
    answers.find((each) => each?.userTaskRun?.id?.userTaskGuid === form?.userTaskGuid);
  const byId = new Map(events.map((event) => [eventKey(event.id), event]));
  const entries = [
    ...actions
      .filter(({ kind = "STARTED" }) => !isChild || kind !== "STARTED")
      .map((action) => ({
        time: action.time!,
        content: (
          <>
            <ActionEntry of={action} form={answerTo(action)} />
            {action.event && <Content of={byId.get(eventKey(action.event))} run={run} />}
          </>
        ),
      })),
    ...forms.filter((form) => !form.successor).flatMap(commentsOf),
  ];
  return entries.map((each, index) => ({ ...each, key: `${idText(run?.id)}/${each.time}/${index}` }));
}

function eventKey(id?: ExternalEventId): string {
  return `${id?.externalEventDefId?.name}/${id?.guid}`;
}

/** An event's content, if the caller may read it, and the reply to a request. */
function Content({ of: event, run }: { of?: ExternalEvent; run?: WfRun }) {
  const handler = event?.handlerThreadNumber;
  const reply = handler ? run?.threadRuns?.find(({ number }) => number === handler)?.output : undefined;
  return (
    <>
      {" "}
      {event && documentOf(event.content) !== null && <Untyped of={event.content} />}{" "}
      {reply && documentOf(reply) !== null && (
        <>
          Replied <Untyped of={reply} />
        </>
      )}
    </>
  );
}

function Untyped({ of }: { of?: VariableValue }) {
  return <Shown field={UNTYPED} value={documentOf(of)} />;
}

function commentsOf(form: UserTaskRun): Omit<Entry, "key">[] {
  const events = form.events ?? [];
  return events.flatMap(({ commentAdded: added, time, caller }) => {
    const latest = events.findLast(
      (each) =>
        (each.commentAdded ?? each.commentEdited ?? each.commentDeleted)?.userCommentId === added?.userCommentId,
    );
    if (!added || latest?.commentDeleted) return [];
    const content = (
      <>
        <b>{actorText(added.userId, caller)}</b> commented on {titleOf(form)}:{" "}
        <Linked text={(latest?.commentEdited ?? added).comment ?? "(erased)"} />
      </>
    );
    return { time: time!, content };
  });
}

function ActionEntry({ of: action, form }: { of: RunAction; form?: Form }) {
  const { kind = "STARTED", caller, user, detail, reason, changes } = action;
  if (kind === "STAGE")
    return detail ? (
      <>
        Stage: <b>{detail}</b>
      </>
    ) : null;
  const sender = action.via === "RUN" ? `The run ${action.viaId}` : caller === "anonymous" ? "" : caller;
  const who = user ? actorText(user, caller) : sender;
  const verb = kind === "TIMED_OUT" ? "timed out:" : kind.toLowerCase().replace("_", " ");
  return (
    <>
      {who && <b>{who} </b>}
      <span class={kind === "NOTIFICATION_FAILED" ? "status bad" : ""}>{who ? verb : labelOf(verb)}</span>{" "}
      {action.form ? <a href={formLink(action.form)}>{detail}</a> : !changes && detail}
      {changes?.map(({ name, oldValue, newValue }) => (
        <div>
          {labelOf(name!)}
          {oldValue && (
            <>
              {" "}
              from <Untyped of={oldValue} />
            </>
          )}
          {newValue && (
            <>
              {" "}
              to <Untyped of={newValue} />
            </>
          )}
        </div>
      ))}
      {reason && <span class="detail">Reason: {reason}</span>}
      {kind === "ANSWERED" && form && (
        <FileRoutes.Provider value={fileRoutesOf(form.userTaskRun!)}>
          <Results form={form} isPart />
        </FileRoutes.Provider>
      )}
    </>
  );
}
