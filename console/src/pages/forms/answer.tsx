/** The fields of a form, to fill in or to read. */

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { call, Refusal } from "../../api/calls";
import type { Command } from "../../api/hooks";
import { useKept } from "../../api/kept";
import { useAllowed, useDenial } from "../../api/permissions";
import { Opener } from "../../components/dialog";
import { Panel, Trouble } from "../../components/layout";
import type { Form, UserTaskRun } from "../../contract";
import { areEqual, documentOf, type JsonObject, MASK, own, type Values } from "../../fields/documents";
import type { Draft } from "../../fields/drafts";
import { fieldsOf, useFormFields } from "../../fields/forms";
import { labelOf } from "../../fields/schema";
import { entriesOf, Shown, ShownParts } from "../../fields/shown";
import { columnsOf } from "../../fields/tables";
import { formLink, requireUser, titleOf } from "./parts";

function savesOf(task: UserTaskRun) {
  return task.events?.flatMap((each) => each.saved ?? []) ?? [];
}

/** It stays the same when a repair opens the form again. */
export function firstLink(task: UserTaskRun): string {
  const { id, scheduledTime } = task.first ?? task;
  return formLink(id, scheduledTime);
}

interface Props {
  form: Form;
  user: string;
  command: Command;
  /** The name under which the edits are kept. */
  kept: string;
  /** Adds the comment that the user has typed, if any. */
  sendComment: () => Promise<void>;
}

export function AnswerForm({ form, user, command, kept: key, sendComment }: Props) {
  const task = form.userTaskRun!;
  const { editor, fields, masks, draftFrom, restart, replaceGiven, buttons } = useFormFields(form, key);
  const [saved, remember] = useState<object>();

  // The number of saves that the fields are based on. It is kept as long as the edits are.
  const saves = savesOf(task);
  const [known = saves.length, acknowledge] = useKept<number>(`${firstLink(task)}/saves`);
  useLayoutEffect(() => acknowledge(Object.keys(editor.edits).length > 0 ? known : saves.length), []);
  // A save whose response was lost can still appear. It is then no colleague's newer draft.
  const isUnconfirmed = useRef(false);
  const isOwn = isUnconfirmed.current && saves.slice(known).every((save) => save.userId === user);
  useLayoutEffect(() => {
    if (!isOwn || saves.length <= known || command.isBusy) return;
    acknowledge(saves.length);
    isUnconfirmed.current = false;
  }, [isOwn, saves.length, command.isBusy]);
  const isOutdated = saves.length > known && !command.isBusy && !isOwn;

  const wording = JSON.stringify([task.title, task.notes]);
  const [seen = wording, see] = useKept<string>(`${firstLink(task)}/wording`);
  useLayoutEffect(() => see(seen), []);
  const isReworded = seen !== wording;
  const load = () => {
    restart();
    acknowledge(saves.length);
  };

  const request = (results: Values) => ({ userTaskRunId: task.id, userId: requireUser(user), results });
  const store = async (results: Values, policy?: "IGNORE_CLAIM") => {
    isUnconfirmed.current = true;
    const stored = await call("littlehorse.LittleHorse/SaveUserTaskRunProgress", { ...request(results), policy });
    isUnconfirmed.current = false;
    acknowledge(savesOf(stored).length);
  };
  const save = async (results: Values) => {
    await store(draftFrom(results));
    remember(editor.edits);
    see(wording);
  };
  const complete = async (results: Values) => {
    // The cluster fills the gaps of an answer from the saved draft, which would bring an emptied field back.
    if (Object.keys(task.results ?? {}).some((name) => !Object.hasOwn(results, name)))
      await store(results, "IGNORE_CLAIM");
    await call("littlehorse.LittleHorse/CompleteUserTaskRun", {
      ...request(results),
      scheduledTime: task.scheduledTime,
      checkConstraints: true,
    });
  };
  const answer = (results: Values) =>
    complete(results).catch((error: unknown) => {
      // A workflow that an earlier release compiled refuses NULL, and reads a missing field as None.
      const present = Object.entries(results).filter(([, value]) => documentOf(value) !== null);
      const isUntyped = error instanceof Refusal && error.code === "invalid_argument" && error.fields.length === 0;
      if (!isUntyped || present.length === Object.keys(results).length) throw error;
      return complete(Object.fromEntries(present));
    });
  const submit = async (results: Values) => {
    // The cluster cannot tell that a live page has shown the earlier title, which may be the only one that was read.
    const wasRefused = command.trouble instanceof Refusal && command.trouble.code === "failed_precondition";
    if (isReworded && !wasRefused)
      throw new Refusal("failed_precondition", "The form has changed, so this answer has no effect. Answer it again.");
    await sendComment();
    await answer({ ...masks, ...results });
    replaceGiven({ ...masks, ...results });
  };
  const button = (work: () => Promise<void>) => ({
    type: "button" as const,
    disabled: isOutdated,
    onClick: (event: { currentTarget: HTMLButtonElement }) =>
      event.currentTarget.form!.reportValidity() && command.run(work),
  });
  return (
    // An answer cannot be taken back, so Enter in a field must not send it.
    <form class="panel" aria-label="Your answer" onSubmit={(event) => event.preventDefault()}>
      <h2>Your answer</h2>
      {fields}
      <Trouble of={command.trouble} />
      {isReworded && (
        <p class="notice still" role="status">
          <b>The title or the notes of this form have changed.</b> It is now “{titleOf(task)}”. Your draft is kept. Read
          the form again before you answer.
        </p>
      )}
      {isOutdated && (
        <p class="notice still" role="alert">
          {saves.at(-1)!.userId} has saved a newer draft.{" "}
          <button type="button" onClick={load}>
            Load that draft
          </button>{" "}
          <button type="button" onClick={() => acknowledge(saves.length)}>
            Keep my values
          </button>
        </p>
      )}
      <footer>
        {buttons("Answer", submit, button)}
        <button {...button(() => editor.save(save))}>Save</button>
        <span class="faint" role="status">
          {command.isBusy ? "Sending…" : saved === editor.edits && "The draft is saved."}
        </span>
      </footer>
    </form>
  );
}

/** The disabled button of an open form that the user cannot answer. */
export function NoAnswer({ form: { userTaskRun: task = {}, refusal } }: { form: Form }) {
  const name = task.userTaskDefId?.name;
  const denial = useDenial("ACL_USER_TASK", "ANSWER", name);
  const mayAnswerAny = useAllowed("ACL_USER_TASK", ["RUN"], name);
  const obstacle = (!mayAnswerAny && denial) || refusal || `This form is assigned to ${task.userId}.`;
  return (
    <Opener name="Answer" obstacle={obstacle}>
      {null}
    </Opener>
  );
}

function Part({ children }: { title: string; children: ComponentChildren }) {
  return <div class="values">{children}</div>;
}

/** The answer, or else the draft. With `isPart`, it has no panel of its own. */
export function Results({ form, isPart }: { form: Form; isPart?: boolean }) {
  const Frame = isPart ? Part : Panel;
  const { status, initial, results, isErased } = form.userTaskRun!;
  const [proposed, values, { variables }] = [documentsOf(initial), documentsOf(results), fieldsOf(form)];
  if (isErased)
    return (
      <Frame title="Answer">
        <ShownParts of={variables.filter(({ name }) => own(values, name) !== undefined)} value={values} />
        <p class="faint">The run was erased. Only the booleans and choices of the staff's answers are left.</p>
      </Frame>
    );
  if (status !== "DONE" || !initial)
    return (
      <Frame title={status === "DONE" ? "Answer" : "Draft"}>
        <ShownParts of={variables} value={{ ...proposed, ...values }} />
      </Frame>
    );
  const entries = entriesOf(variables, values);
  const changed = changedFields(proposed, Object.fromEntries(entries.map(({ name, value }) => [name, value])));
  return (
    <Frame title="Answer">
      <table class="comparison">
        <thead>
          <tr>
            <th>Field</th>
            <th>Proposed</th>
            <th>Answered</th>
          </tr>
        </thead>
        <tbody>
          {entries.map(({ name, label, field, value }) => {
            const title = (
              <>
                {label} {changed.includes(name) && <span class="detail changed">changed</span>}
              </>
            );
            return columnsOf(field) && Array.isArray(value) && value.length > 0 ? (
              <tr key={name} class="whole">
                <td colSpan={3}>
                  <span class="faint">{title}</span>
                  <Shown field={field} value={value} proposed={own(proposed, name)} />
                </td>
              </tr>
            ) : (
              <tr key={name}>
                <td class="faint">{title}</td>
                <td>
                  <Shown field={field} value={own(proposed, name) ?? null} />
                </td>
                <td>
                  <Shown field={field} value={value} />
                </td>
              </tr>
            );
          })}
        </tbody>
      </table>
    </Frame>
  );
}

function documentsOf(values: Values = {}): JsonObject {
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, documentOf(value)]));
}

/** The names of the proposed fields that the answer has changed, as far as masks let it show. */
export function changedFields(proposed: JsonObject, answered: JsonObject): string[] {
  return Object.keys(proposed).filter(
    (name) => own(answered, name) !== MASK && !areEqual(proposed[name], own(answered, name)),
  );
}

/** What the user had typed into a form that has since closed or moved, so that it can still be copied. */
export function Unsent({ link }: { link: string }) {
  const [edits = {}] = useKept<Record<string, Draft>>(link);
  const typed = ({ text, json, original, parts = {}, items = [] }: Draft): string[] =>
    [json ?? (original ? "" : (text ?? "")), ...[...Object.values(parts), ...items].flatMap(typed)].filter(Boolean);
  const texts = Object.entries(edits).map(([name, draft]) => [labelOf(name), typed(draft).join("\n")]);
  if (texts.length === 0) return null;
  return (
    <Panel title="What you had typed">
      <ShownParts of={[]} value={Object.fromEntries(texts)} />
    </Panel>
  );
}
