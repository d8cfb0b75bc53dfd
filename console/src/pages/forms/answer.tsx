/** The fields of a form, to fill in or to read. */

import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import { call, Refusal } from "../../api/calls";
import type { Command } from "../../api/hooks";
import { useKept } from "../../api/kept";
import { Panel, Trouble } from "../../components/layout";
import { Linked } from "../../components/linked";
import type { Form, UserTaskRun } from "../../contract";
import { areEqual, documentOf, type JsonObject, own, type Values } from "../../fields/documents";
import type { Draft } from "../../fields/drafts";
import { useEditor, type Variable, variableOf } from "../../fields/editor";
import { labelOf, parseSchema } from "../../fields/schema";
import { entriesOf, Shown, ShownParts } from "../../fields/shown";
import { formLink, requireUser } from "./parts";

function fieldsOf({ schema, fields = [] }: Form): { description?: string; variables: Variable[] } {
  const root = parseSchema(schema);
  const record = root.members()[0] ?? root; // The other members are its subclasses.
  const variables = fields.map(({ name = "", displayName, type = "JSON_OBJ", required, description }) => {
    const part = record.parts().find((each) => each.name === name);
    const label = part?.title || displayName || labelOf(name);
    return variableOf({ name, label, type, isRequired: required, hint: description }, part?.field);
  });
  return { description: record.schema.description, variables };
}

function savesOf(task: UserTaskRun) {
  return task.events?.flatMap((each) => each.saved ?? []) ?? [];
}

export function AnswerForm({ form, user, command }: { form: Form; user: string; command: Command }) {
  const task = form.userTaskRun!;
  const { description, variables } = useMemo(() => fieldsOf(form), [form.schema]);
  // A colleague's later draft must not change a field that the user has already read.
  const [given, give] = useState({ ...task.initial, ...task.results });
  const key = formLink(task.id, task.scheduledTime);
  const editor = useEditor(key, variables, { given, sendsDefaults: true });
  const [saved, remember] = useState<object>();

  // The number of saves that the fields are based on. It is kept as long as the edits are.
  const saves = savesOf(task);
  const [known = saves.length, acknowledge] = useKept<number>(`${key}/saves`);
  useLayoutEffect(() => acknowledge(Object.keys(editor.edits).length > 0 ? known : saves.length), []);
  const isOutdated = saves.length > known && !command.isBusy;
  const load = () => {
    give({ ...task.initial, ...task.results });
    editor.reset();
    acknowledge(saves.length);
  };

  const request = (results: Values) => ({ userTaskRunId: task.id, userId: requireUser(user), results });
  const store = async (results: Values, policy?: "IGNORE_CLAIM") => {
    const stored = await call("littlehorse.LittleHorse/SaveUserTaskRunProgress", { ...request(results), policy });
    acknowledge(savesOf(stored).length);
  };
  const save = async (results: Values) => {
    // Without a value, a field that the user has emptied would show the proposal again.
    const emptied = Object.fromEntries(Object.keys(task.initial ?? {}).map((name) => [name, {}]));
    await store({ ...emptied, ...results });
    remember(editor.edits);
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
    await answer(results);
    give(results);
    editor.reset();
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
      {description && (
        <p class="faint">
          <Linked text={description} />
        </p>
      )}
      {editor.fields}
      <Trouble of={command.trouble} />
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
        <button class="primary" {...button(() => editor.submit(submit))}>
          Answer
        </button>
        <button {...button(() => editor.save(save))}>Save</button>
        <span class="faint" role="status">
          {command.isBusy ? "Sending…" : saved === editor.edits && "The draft is saved."}
        </span>
      </footer>
    </form>
  );
}

/** The answer, or else the draft. */
export function Results({ form }: { form: Form }) {
  const { status, initial, results } = form.userTaskRun!;
  const [proposed, values, { variables }] = [documentsOf(initial), documentsOf(results), fieldsOf(form)];
  if (status !== "DONE" || !initial)
    return (
      <Panel title={status === "DONE" ? "Answer" : "Draft"}>
        <ShownParts of={variables} value={{ ...proposed, ...values }} />
      </Panel>
    );
  const entries = entriesOf(variables, values);
  const changed = changedFields(proposed, Object.fromEntries(entries.map(({ name, value }) => [name, value])));
  return (
    <Panel title="Answer">
      <table class="comparison">
        <thead>
          <tr>
            <th>Field</th>
            <th>Proposed</th>
            <th>Answered</th>
          </tr>
        </thead>
        <tbody>
          {entries.map(({ name, label, field, value }) => (
            <tr key={name}>
              <td class="faint">
                {label} {changed.includes(name) && <span class="detail changed">changed</span>}
              </td>
              <td>
                <Shown field={field} value={own(proposed, name) ?? null} />
              </td>
              <td>
                <Shown field={field} value={value} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </Panel>
  );
}

function documentsOf(values: Values = {}): JsonObject {
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, documentOf(value)]));
}

/** The names of the proposed fields that the answer has changed. */
export function changedFields(proposed: JsonObject, answered: JsonObject): string[] {
  return Object.keys(proposed).filter((name) => !areEqual(proposed[name], own(answered, name)));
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
