/** The dialog that sets a variable. */

import { useState } from "preact/hooks";
import { useLoaded } from "../../api/hooks";
import { type Asked, type AskedType, Choice, Dialog, Opener } from "../../components/dialog";
import type { Variable, WfSpec } from "../../contract";
import { areEqual, documentOf, MASK, type Values } from "../../fields/documents";
import { useEditor, variableOf } from "../../fields/editor";
import { askedFor, schemasOf } from "../../fields/inputs";
import { Field, parseSchema } from "../../fields/schema";
import { isGenerated, variableName } from "../../graph/labels";
import { consentsIn, TypedConsents } from "./consents";
import { Retracing, type Target } from "./target";
import { unknownFields } from "./unknown_fields";

const HINTS: Partial<Record<AskedType, string>> = {
  DOUBLE: "A timedelta is in seconds.",
  STR: "Without quotes. A Decimal, a date or an enum member keeps its type.",
};

/** Only an input has a schema. The compiler declares a variable whose type it does not know as a JSON object. */
function newValueOf(asked: Asked, typed: Field | undefined, isHidden: boolean) {
  const type = asked.type.startsWith("JSON") ? "ANY" : asked.type;
  const { field } = variableOf({ ...asked, type }, typed);
  const mayBeEmpty = field.kind === "text" && !isHidden;
  const masks = asked.isMasked && !isHidden ? "Asterisks keep the value of a masked field." : undefined;
  return variableOf(
    { ...asked, type, label: "New value", isRequired: !mayBeEmpty, hint: typed ? masks : HINTS[type] },
    mayBeEmpty ? new Field({ ...field.schema, default: "" }) : field.withoutFallback(),
  );
}

interface Props {
  target: Target;
  spec: WfSpec;
  /** The field starts with the value that these have. */
  current?: Variable[];
}

export function SetVariable(props: Props) {
  const variables = askedFor(props.spec).filter(({ name }) => !isGenerated(name));
  if (variables.length === 0) return null;
  return (
    <Opener name="Set a variable" obstacle={props.target.obstacle}>
      <Assignment {...props} variables={variables} />
    </Opener>
  );
}

function Assignment({ target, spec, variables, ...props }: Props & { variables: Asked[] }) {
  const [current] = useState(props.current ?? []);
  const [chosen, choose] = useState<string>();
  const [isNone, setNone] = useState(false);
  const [consents, consent] = useState("");
  const { answer: schemas } = useLoaded(() => schemasOf(spec.id!), []);
  const variable = variables.find(({ name }) => name === chosen) ?? variables[0]!;
  const { name } = variable;
  const typed = parseSchema(schemas?.inputs)
    .parts()
    .find((part) => part.name === name);
  const stored = current.find(({ id }) => id?.name === name && !id.threadRunNumber);
  const value = stored?.masked && stored.value?.str === MASK ? undefined : stored?.value;
  const isHidden = !value && !!(stored?.masked || variable.isMasked);
  const editor = useEditor(`set/${name}`, [newValueOf(variable, typed?.field, isHidden)], {
    given: value && { [name]: value },
    offersJson: true,
  });
  const set = async (reason: string) => {
    const assign = (variables: Values) => target.apply({ assign: { variables, accept: consentsIn(consents) } }, reason);
    if (isNone) return assign({ [name]: {} });
    if (Object.keys(editor.edits).length === 0) return;
    return editor.submit(async (entered) => {
      const given = entered[name]!;
      if (value && areEqual(documentOf(given), documentOf(value))) return;
      const [unknown] = unknownFields(spec, name, JSON.parse(given.jsonObj ?? given.jsonArr ?? "null"));
      if (unknown) throw Error(unknown);
      await assign(entered);
    });
  };
  return (
    <Dialog
      question={`${target.name} will continue with the new value. Nothing else changes, and no step is repeated. An open form would keep showing the old value, so it needs a consent.`}
      hasReason
      isIncomplete={!schemas}
      act={set}
    >
      <Choice
        label="Variable"
        options={variables.map(({ name }) => [name, variableName(name, spec)])}
        value={name}
        choose={(name) => (choose(name), editor.reset(), setNone(false))}
      />
      {schemas && !isNone && editor.fields}
      <label class="check">
        <input type="checkbox" checked={isNone} onChange={() => setNone(!isNone)} /> Set it to None
      </label>
      <TypedConsents text={consents} example="stale:approval" changed={consent} />
      <Retracing of={target} />
    </Dialog>
  );
}
