/** How a vote stands: its count, its answers so far, and its outcome. */

import { Panel } from "../../components/layout";
import { Time } from "../../components/time";
import type { Form, FormVote_Status, UserTaskRun } from "../../contract";
import { areEqual, documentOf, own } from "../../fields/documents";
import { FileRoutes } from "../../fields/files";
import { labelOf, parseSchema } from "../../fields/schema";
import { Results } from "./answer";
import { actorText, fileRoutesOf, isSameUser, turnoutText } from "./parts";

const ENDS: Record<FormVote_Status, string> = {
  OPEN: "",
  DECIDED: "This vote is decided.",
  TIMED_OUT: "This vote has reached its deadline.",
  CANCELLED: "This vote was cancelled.",
};

/** A sentence for each field with choices, such as "Approve 0, Refuse 1." It needs every answer. */
function tallies({ schema, userTaskRun: task = {}, vote }: Form): string[] {
  const answers = vote?.answers ?? [];
  if (task.isSecret || answers.length !== task.answeredSeats) return [];
  const root = parseSchema(schema);
  const parts = (root.members()[0] ?? root).parts();
  const choices = parts.filter(({ name, field }) => field.kind === "choice" && !task.secretFields?.includes(name));
  return choices.map(({ name, title, field }) => {
    const given = answers.map(({ results }) => own(results, name));
    const values = given.map((value) => (value ? documentOf(value) : field.schema.default));
    const counts = field
      .choices()
      .map(({ value, label }) => `${labelOf(label)} ${values.filter((other) => areEqual(other, value)).length}`);
    return `${title || labelOf(name)}: ${counts.join(", ")}.`;
  });
}

/** What a user who cannot vote now is told. It is empty while the user can. */
export function outcomeText(form: Form, user: string): string {
  const { userTaskRun: task = {}, vote = {} } = form;
  const hasVoted = task.status === "DONE" && isSameUser(task.userId, user);
  const end = ENDS[vote.status ?? "OPEN"];
  const sentences = end ? [end, `${turnoutText(task)}.`, ...tallies(form)] : [];
  if (hasVoted) sentences.unshift("You have voted.");
  return sentences.join(" ") || "This vote has no free seat.";
}

export function Standing({ form, user }: { form: Form; user: string }) {
  const { userTaskRun: task = {}, vote: { answers = [], claimants = [] } = {} } = form;
  const omitted = (task.answeredSeats ?? 0) - answers.length;
  return (
    <Panel title="Votes">
      <p role="status">
        <b>{turnoutText(task)}.</b> {tallies(form).join(" ")}
        {claimants.length > 0 && ` Claimed by ${claimants.join(", ")}.`}
      </p>
      {task.isSecret && <p class="faint">This is a secret ballot: nobody sees another person's answer.</p>}
      <ul class="entries">
        {answers.map((answer) => (
          <Ballot key={answer.id?.userTaskGuid} {...{ form, answer }} isOwn={isSameUser(answer.userId, user)} />
        ))}
      </ul>
      {omitted > 0 && <p class="faint">{omitted.toLocaleString()} more are not listed here.</p>}
    </Panel>
  );
}

function Ballot({ form, answer, isOwn }: { form: Form; answer: UserTaskRun; isOwn: boolean }) {
  const completion = answer.events?.[0];
  return (
    <li>
      <b>{actorText(answer.userId, completion?.caller)}</b> {isOwn && <span class="tag">you</span>}{" "}
      <Time of={completion?.time} />
      {answer.results && (
        <FileRoutes.Provider value={fileRoutesOf(answer)}>
          <Results form={{ ...form, userTaskRun: answer }} isPart />
        </FileRoutes.Provider>
      )}
    </li>
  );
}
