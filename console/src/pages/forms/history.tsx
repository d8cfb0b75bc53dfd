/** A form's history, with its comments. */

import type { ComponentChildren } from "preact";
import { call } from "../../api/calls";
import { useCommand } from "../../api/hooks";
import { Action } from "../../components/dialog";
import { Panel, Trouble } from "../../components/layout";
import { Linked } from "../../components/linked";
import { Time } from "../../components/time";
import type { FormVote, UserTaskEvent, UserTaskEvent_UTEAssigned, UserTaskRun } from "../../contract";
import { actorText, assigneeOf, hasExpired } from "./parts";

interface Props {
  task: UserTaskRun;
  user: string;
  mayComment: boolean;
}

interface Typed {
  comment: string;
  write: (text: string) => void;
  sendComment: () => Promise<void>;
}

/** `failed` has the numbers of the events whose notification has failed. */
export function History({ vote, failed, ...given }: Props & Typed & { vote?: FormVote; failed?: number[] }) {
  const props = vote ? { ...given, task: { ...given.task, events: vote.history } } : given;
  return (
    <Panel title="History">
      <ul class="entries history">
        {props.task.events?.map((event, number) => (
          <li>
            <Time of={event.time} />{" "}
            {event.commentAdded ? <Comment {...props} added={event} /> : eventText(event, props.task, vote)}
            {failed?.includes(number) && <b class="status bad">and has failed</b>}
            {event.reason && <span class="detail">Reason: {event.reason}</span>}
          </li>
        ))}
      </ul>
      {props.mayComment && <NewComment {...props} />}
    </Panel>
  );
}

function eventText(event: UserTaskEvent, task: UserTaskRun, vote?: FormVote): string {
  const by = ({ userId }: { userId?: string }) => `by ${actorText(userId, event.caller)}`;
  const caller = event.caller === "anonymous" ? undefined : event.caller;
  if (event.assigned) return assignmentText(event.assigned, caller);
  if (event.saved) return `saved ${by(event.saved)}`;
  if (event.completed) return `answered ${by(vote ? event.completed : { userId: task.userId ?? task.guest })}`;
  if (event.decided) return "decided";
  if (event.commentEdited) return `a comment was edited ${by(event.commentEdited)}`;
  if (event.commentDeleted) return `a comment was deleted ${by(event.commentDeleted)}`;
  if (event.taskExecuted) return `a ${event.taskExecuted.isNotification ? "notification" : "reminder"} was queued`;
  const isLate = vote ? vote.status === "TIMED_OUT" : hasExpired(task);
  if (event.cancelled) return caller ? `cancelled by ${caller}` : isLate ? "timed out" : "cancelled";
  return "changed";
}

function assignmentText(assigned: UserTaskEvent_UTEAssigned, caller?: string): string {
  const { oldUserId, oldUserGroup, newUserId: userId, newUserGroup: userGroup, newGuest: guest } = assigned;
  if (!userId && !userGroup)
    return `assigned to ${guest ? assigneeOf({ guest }) : "a guest"}${caller ? ` by ${caller}` : ""}`;
  if (assigned.isEscalation) return `escalated to ${assigneeOf({ userId, userGroup })}`;
  if (caller && userGroup === oldUserGroup) {
    if (userId === caller && !oldUserId) return `claimed by ${caller}`;
    if (oldUserId === caller && !userId) return `released by ${caller}`;
  }
  return `assigned to ${assigneeOf({ userId, userGroup })}${caller ? ` by ${caller}` : ""}`;
}

/** It has the text of its latest edit. */
function Comment({ task, user, mayComment, added }: Props & { added: UserTaskEvent }): ComponentChildren {
  const { userCommentId, userId } = added.commentAdded!;
  const latest = task.events!.findLast(
    (each) => (each.commentAdded ?? each.commentEdited ?? each.commentDeleted)?.userCommentId === userCommentId,
  )!;
  const text = (latest.commentEdited ?? latest.commentAdded)?.comment ?? "";
  const id = { userTaskRunId: task.id, userCommentId, userId: user };
  return (
    <>
      <b>{actorText(userId, added.caller)}</b>: <Linked text={text} />{" "}
      {task.isErased && <span class="faint">(erased)</span>}
      {latest.commentDeleted && <span class="faint">(deleted)</span>}
      {latest.commentEdited && (
        <span class="faint">(edited by {actorText(latest.commentEdited.userId, latest.caller)})</span>
      )}
      {mayComment && userId === user && !latest.commentDeleted && (
        <div class="actions">
          <Action
            name="Edit"
            question="The earlier text stays in the form's record."
            initial={{ comment: text }}
            act={async (_, { changes: { comment } }) =>
              comment === undefined || call("littlehorse.LittleHorse/EditUserTaskRunComment", { ...id, comment })
            }
          >
            {({ values, set }) => <CommentField text={values.comment} changed={(comment) => set({ comment })} />}
          </Action>
          <Action
            name="Delete"
            question="The comment is no longer shown. Its text stays in the form's record."
            isDangerous
            act={() => call("littlehorse.LittleHorse/DeleteUserTaskRunComment", id)}
          />
        </div>
      )}
    </>
  );
}

function NewComment({ comment, write, sendComment }: Typed) {
  const { run, trouble } = useCommand();
  return (
    <form class="comment" onSubmit={(event) => (event.preventDefault(), run(sendComment))}>
      <CommentField text={comment} changed={write} />
      <button>Add</button>
      <Trouble of={trouble} />
    </form>
  );
}

function CommentField({ text, changed }: { text: string; changed: (text: string) => void }) {
  return (
    <label>
      Comment
      <textarea class="prose" rows={2} required value={text} onInput={(event) => changed(event.currentTarget.value)} />
    </label>
  );
}
