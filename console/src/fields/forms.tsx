/** What a form shows, and its fields. The console and the guest's page share them. */

import { useMemo, useState } from "preact/hooks";
import { Panel } from "../components/layout";
import { Linked } from "../components/linked";
import type { Form, UserTaskRun } from "../contract";
import { documentOf, jsonText, MASK, own, type Values } from "./documents";
import { editsInMemory, useEditor, type Variable, variableOf } from "./editor";
import { labelOf, parseSchema } from "./schema";
import { Shown } from "./shown";

export function fieldsOf({ schema, fields = [], userTaskRun }: Form): { description?: string; variables: Variable[] } {
  const root = parseSchema(schema);
  const record = root.members()[0] ?? root; // The other members are its subclasses.
  const variables = fields.map(({ name = "", displayName, type = "JSON_OBJ", required, description }) => {
    const part = record.parts().find((each) => each.name === name);
    const label = part?.title || displayName || labelOf(name);
    const proposed = own(userTaskRun?.initial, name);
    const variable = variableOf({ name, label, type, isRequired: required, hint: description }, part?.field);
    return { ...variable, proposed: proposed && documentOf(proposed) };
  });
  const decision = variables.findLast(({ field }) => field.kind === "choice" && field.schema["x-buttons"]);
  if (decision) decision.isChosenLast = true;
  return { description: record.schema.description, variables };
}

/** The proposal and the saved draft. The cluster takes the mask of a secret for the value that it hides. */
function draftOf({ initial, results }: UserTaskRun): Values {
  return { ...initial, ...results };
}

/** The edits are kept under `key`. */
export function useFormFields(form: Form, key: string) {
  const task = form.userTaskRun!;
  const { description, variables } = useMemo(() => fieldsOf(form), [form.schema]);
  // A colleague's later draft must not change a field that the user has already read.
  const [given, give] = useState(draftOf(task));
  const [replaced, replace] = useState(Object.keys(editsInMemory.get(key) ?? {}));
  const secrets = variables.filter(({ name }) => task.secretFields?.includes(name) && own(given, name)?.str === MASK);
  const masks: Values = Object.fromEntries(
    secrets.flatMap(({ name }) => (replaced.includes(name) ? [] : [[name, given[name]!]])),
  );
  const editor = useEditor(
    key,
    variables.filter(({ name }) => !own(masks, name)),
    {
      given: Object.fromEntries(Object.entries(given).filter(([at]) => !secrets.some(({ name }) => name === at))),
      sendsDefaults: true,
      keepsSecrets: true,
    },
  );
  const replaceGiven = (values: Values) => (give(values), editor.reset());
  const decision = variables.find((each) => each.isChosenLast);
  return {
    editor,
    /** The secrets that the user has left alone. */
    masks,
    replaceGiven,
    /** Discards the edits, and starts from the form's latest draft. */
    restart: () => (replace([]), replaceGiven(draftOf(task))),
    /** What a save sends. Without a value, a field that the user has emptied would show the proposal again. */
    draftFrom: (results: Values): Values => ({
      ...Object.fromEntries(Object.keys(task.initial ?? {}).map((name) => [name, {}])),
      ...masks,
      ...results,
    }),
    fields: (
      <>
        {description && (
          <p class="faint">
            <Linked text={description} />
          </p>
        )}
        {editor.fields}
        {secrets
          .filter(({ name }) => own(masks, name))
          .map(({ name, label, field }) => (
            <p key={name}>
              {label} has a secret value, which is kept.{" "}
              {!field.has("x-fixed") && (
                <button type="button" class="small" onClick={() => replace([...replaced, name])}>
                  Replace<span class="unseen"> {label}</span>
                </button>
              )}
            </p>
          ))}
      </>
    ),
    /** One button for each choice of a decision, or else one with this label. */
    buttons: (
      label: string,
      submit: (results: Values) => Promise<void>,
      button: (work: () => Promise<void>) => object,
    ) =>
      decision ? (
        decision.field.choices().map((choice, index) => (
          <button
            class={index === 0 ? "primary" : undefined}
            {...button(() => editor.submit(submit, { [decision.name]: { text: jsonText(choice.value) } }))}
          >
            {labelOf(choice.label)}
          </button>
        ))
      ) : (
        <button class="primary" {...button(() => editor.submit(submit))}>
          {label}
        </button>
      ),
  };
}

export function Details({ form, title = "Details" }: { form: Form; title?: string }) {
  const { notes, shown } = form.userTaskRun!;
  const field = useMemo(() => parseSchema(form.shownSchema), [form.shownSchema]);
  if (!notes && !shown) return null;
  return (
    <Panel title={title}>
      {notes && (
        <p>
          <Linked text={notes} />
        </p>
      )}
      {shown && <Shown field={field} value={documentOf(shown)} />}
    </Panel>
  );
}
