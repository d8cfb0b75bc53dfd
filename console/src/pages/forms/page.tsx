/** The page of one form: what it shows, its fields, and its history. */

import { useEffect, useRef } from "preact/hooks";
import { call, Refusal } from "../../api/calls";
import { useCommand, useFollowed } from "../../api/hooks";
import { idText } from "../../api/ids";
import { useKept } from "../../api/kept";
import { READING, useAllowed } from "../../api/permissions";
import { Action } from "../../components/dialog";
import { Empty, Fact, Facts, Header, Trouble } from "../../components/layout";
import { Status } from "../../components/status";
import { Deadline, Time } from "../../components/time";
import type { Form, FormVote, GetFormRequest, UserTaskRun } from "../../contract";
import { FileRoutes } from "../../fields/files";
import { Details } from "../../fields/forms";
import { link } from "../../routes";
import { AnswerForm, firstLink, NoAnswer, Results, Unsent } from "./answer";
import { Assign, assign, useMayAssign } from "./assignment";
import { History } from "./history";
import {
  actorText,
  assigneeOf,
  fileRoutesOf,
  formLink,
  hasExpired,
  isOpen,
  isSameUser,
  requireUser,
  titleOf,
  useUser,
} from "./parts";
import { outcomeText, Standing } from "./vote";

const ABSENCES: Record<string, string> = {
  not_found: "This form no longer exists.",
  permission_denied: "This form is not, or no longer, assigned to you or your groups.",
};

export function FormPage({ id }: { id: GetFormRequest }) {
  const { user, field } = useUser();
  const { answer: form, trouble } = useFollowed("konik.v1.Forms/GetForm", { ...id, userId: user, asVoter: true });
  // The refusal of an answer must outlast the fields, which close when somebody else has answered.
  const [answering, claiming] = [useCommand(), useCommand()];
  const name = form?.userTaskRun?.userTaskDefId?.name;
  const mayAnswer = useAllowed("ACL_USER_TASK", ["ANSWER", "RUN"], name);
  const mayAnswerAny = useAllowed("ACL_USER_TASK", ["RUN"], name);
  const mayReadRun = useAllowed("ACL_WORKFLOW", READING);
  const mayAssign = useMayAssign(name, form?.userTaskRun?.userGroup);
  // What the user has typed follows the question: to the successor of a form, and to another seat of a vote.
  const kept = (useRef<string>(undefined).current ??= form && keptName(form));
  const [comment = "", write] = useKept<string>(`${kept}/comment`);
  const wasEditable = useRef(false);
  // The link of any seat leads to the one address of its vote.
  const address = form?.vote && formLink(form.vote.id, form.vote.scheduledTime);
  useEffect(() => void (address && history.replaceState(null, "", address)), [address]);
  const next = linkTo(form?.askedAgain);
  useEffect(
    () => void (next && wasEditable.current && !answering.isBusy && location.replace(next)),
    [next, answering.isBusy],
  );
  if (!form) return <Absent id={id} reason={trouble} refusal={answering.trouble ?? claiming.trouble} />;

  const task = form.userTaskRun!;
  const run = idText(task.id?.wfRunId);
  const { vote } = form;
  const isColleagues = !!task.userId && !isSameUser(task.userId, user);
  const sendComment = async () => {
    if (!comment.trim()) return;
    const request = { userTaskRunId: task.id, userId: requireUser(user), comment };
    await call("littlehorse.LittleHorse/PutUserTaskRunComment", request);
    write();
  };
  const refusal = user && mayAnswer && form.refusal;
  const isEditable = isOpen(task) && mayAnswer && !refusal && !task.guest && (!isColleagues || (mayAnswerAny && !vote));
  wasEditable.current ||= isEditable;
  const claim = () =>
    call("littlehorse.LittleHorse/AssignUserTaskRun", {
      userTaskRunId: task.id,
      userId: requireUser(user),
      userGroup: task.userGroup,
    });
  const release = () => assign(task, undefined, task.userGroup);
  return (
    <main class="forms">
      <Header
        title={titleOf(task)}
        badge={<Status of={statusOf(form)} />}
        path={
          <>
            <a href={link("forms")}>Forms</a> / {mayReadRun ? <a href={link("runs", run)}>{run}</a> : name}
          </>
        }
      >
        {field}
        {isOpen(task) && mayAnswer && (task.userId ? !isColleagues && task.userGroup : !refusal && !task.guest) && (
          // It is one button, so that it keeps the focus. The second half of a double click would undo the first.
          <button onClick={(event) => event.detail < 2 && claiming.run(task.userId ? release : claim)}>
            {task.userId ? "Release" : "Claim"}
          </button>
        )}
        {isOpen(task) && mayAssign && <Assign task={task} />}
        {(isOpen(task) || statusOf(form) === "OPEN") && mayAnswerAny && (
          <Action
            name={`Cancel the ${vote ? "vote" : "form"}`}
            question={`The ${vote ? "vote is closed for everybody" : "form is closed"}, and its step fails in the run.`}
            isDangerous
            hasReason
            act={(reason) => call("littlehorse.LittleHorse/CancelUserTaskRun", { userTaskRunId: task.id, reason })}
          />
        )}
      </Header>
      <Summary task={vote && isColleagues ? { ...task, userId: undefined } : task} vote={vote} />
      <Trouble of={trouble ?? claiming.trouble ?? (isEditable ? undefined : answering.trouble)} />
      {!isOpen(task) || (vote && isColleagues && !refusal) ? (
        <Outcome form={form} user={user} />
      ) : refusal ? (
        <p class="notice still" role="status">
          <b>You cannot answer this form:</b> {refusal}
        </p>
      ) : (
        isColleagues &&
        user && (
          <p class="notice still" role="status">
            This form is assigned to {task.userId}.{isEditable && ` Your answer is recorded as that of ${user}.`}
          </p>
        )
      )}
      {task.changedVariables && (
        <p class="notice still" role="status">
          <b>An operator has changed {task.changedVariables.join(", ")}</b> since this form was opened. It shows the
          earlier values, and the run uses the new ones.
        </p>
      )}
      <FileRoutes.Provider value={fileRoutesOf(task)}>
        <div class="case">
          <Details form={form} />
          <div class="answer">
            {isEditable ? (
              <AnswerForm key={task.scheduledTime} {...{ form, user, sendComment }} kept={kept!} command={answering} />
            ) : (
              (!vote || (!isColleagues && task.results)) && <Results form={form} />
            )}
            {isOpen(task) && !isEditable && <NoAnswer form={form} />}
            {!isEditable && !answering.isBusy && <Unsent link={kept!} />}
            {vote && <Standing form={form} user={user} />}
          </div>
          <History
            {...{ task, vote, user, comment, write, sendComment }}
            failed={form.failedEvents}
            mayComment={mayAnswer && !task.isErased}
          />
        </div>
      </FileRoutes.Provider>
    </main>
  );
}

function statusOf({ userTaskRun: task = {}, vote }: Form): string {
  if (vote) return vote.status ?? "OPEN";
  return hasExpired(task) ? "TIMED_OUT" : (task.status ?? "UNASSIGNED");
}

function linkTo(task?: UserTaskRun): string | undefined {
  return task && formLink(task.id, task.scheduledTime);
}

function keptName({ userTaskRun: task = {}, isSeat }: Form): string {
  return isSeat ? `${idText(task.id?.wfRunId)}/${(task.first ?? task).distinct}` : firstLink(task);
}

function Absent({ id, reason, refusal }: { id: GetFormRequest; reason?: Error; refusal?: Error }) {
  const title = reason instanceof Refusal && ABSENCES[reason.code];
  return (
    <main>
      <Trouble of={title ? refusal : reason} />
      {!reason && <p class="faint">Loading…</p>}
      {title && (
        <Empty icon="person" title={title}>
          <a href={link("forms")}>Back to the inbox</a>
        </Empty>
      )}
      {title && <Unsent link={formLink(id.userTaskRunId, id.scheduledTime)} />}
    </main>
  );
}

/** Whom the next escalation will assign. It leaves out a user who cannot answer, and gives nobody a second seat. */
function escalationText(task: UserTaskRun, vote?: FormVote): string {
  const { userId, userGroup } = task.escalations?.find(({ isDone, time }) => !isDone && time === task.dueTime) ?? {};
  const seated = [...(vote?.answers ?? []).map((answer) => answer.userId), ...(vote?.claimants ?? [])];
  const user = [...(task.excluded ?? []), ...seated].some((name) => isSameUser(name, userId)) ? "" : userId;
  const group = userGroup && assigneeOf({ userGroup });
  if (!vote) return user || group || "";
  const others = group && `the ${userId ? "other " : ""}open seats go to ${group}`;
  return [user && `one seat goes to ${user}`, others].filter(Boolean).join(", and ");
}

function Summary({ task, vote }: { task: UserTaskRun; vote?: FormVote }) {
  const escalation = escalationText(task, vote);
  return (
    <Facts>
      <Fact name="Assignee">
        {assigneeOf(task)} {task.userId && task.userGroup && <span class="faint">in {task.userGroup}</span>}
      </Fact>
      <Fact name="Created">
        <Time of={task.scheduledTime} />
      </Fact>
      {isOpen(task) && task.dueTime && (
        <Fact name="Due">
          <Deadline of={task.dueTime} />
        </Fact>
      )}
      {isOpen(task) && escalation && <Fact name={vote ? "Then" : "Then it goes to"}>{escalation}</Fact>}
    </Facts>
  );
}

/** It takes the focus from the fields that it replaces, which also scrolls it into view. */
function Outcome({ form, user }: { form: Form; user: string }) {
  const { userTaskRun: task = {}, isBeingValidated, askedAgain, vote } = form;
  const notice = useRef<HTMLParagraphElement>(null);
  useEffect(() => {
    if (document.activeElement === document.body) notice.current?.focus();
  }, []);
  const caller = task.events?.findLast((each) => each.completed)?.caller;
  const ending =
    task.status === "DONE"
      ? `Answered by ${actorText(task.userId ?? task.guest, caller)}.`
      : hasExpired(task)
        ? "Nobody answered this form before its deadline."
        : "This form was cancelled.";
  const isAccepted = (task.status === "DONE" || vote?.status === "DECIDED") && !isBeingValidated && !askedAgain;
  const verdict = isBeingValidated
    ? " The answer is being checked. If it is not accepted, the form opens again."
    : askedAgain
      ? " The answer was not accepted."
      : "";
  return (
    <p ref={notice} tabIndex={-1} role="status" class={`notice ${isAccepted ? "good" : "neutral"}`}>
      {vote ? outcomeText(form, user) : ending}
      {verdict}{" "}
      {askedAgain ? <a href={linkTo(askedAgain)}>Open the new form</a> : <a href={link("forms")}>Back to the inbox</a>}
    </p>
  );
}
