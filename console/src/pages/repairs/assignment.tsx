/** The dialog that sets a variable. */

import { useState } from "preact/hooks";
import { type Asked, type AskedType, Choice, Dialog, Fields, Opener, valueOf } from "../../components/dialog";
import { askedFor } from "../../fields/inputs";
import { editable } from "../../components/values";
import type { Variable, VariableValue, WfSpec } from "../../contract";
import { isGenerated, variableName } from "../../graph/labels";
import { consentsIn, TypedConsents } from "./consents";
import { Retracing, type Target } from "./target";
import { unknownFields } from "./unknown_fields";

const HINTS: Partial<Record<AskedType, string>> = {
  INT: "A whole number.",
  DOUBLE: "A number. A timedelta is in seconds.",
  STR: "Without quotes. A Decimal, a date or an enum member keeps its type.",
  JSON_OBJ: "As JSON.",
  JSON_ARR: "As a JSON list.",
};

/** The compiler declares a variable whose type it does not know as a JSON object, so any JSON is accepted for one. */
function parsed(type: AskedType, text: string): VariableValue {
  if (!type.startsWith("JSON")) return valueOf(type, text);
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    throw Error("The value is not valid JSON. A string needs double quotes.");
  }
  if (value === null) return {};
  if (typeof value === "object") return valueOf(Array.isArray(value) ? "JSON_ARR" : "JSON_OBJ", text);
  if (typeof value === "number") return valueOf(/[.e]/i.test(text) ? "DOUBLE" : "INT", text.trim());
  return typeof value === "string" ? { str: value } : { bool: value === true };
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
  const [typed, type] = useState<string>();
  const [isNone, setNone] = useState(false);
  const [consents, consent] = useState("");
  const variable = variables.find(({ name }) => name === chosen) ?? variables[0]!;
  const { value = {}, masked } = current.find(({ id }) => id?.name === variable.name && !id.threadRunNumber) ?? {};
  const isQuoted = variable.type.startsWith("JSON") && value.str !== undefined;
  const shown = masked ? "" : isQuoted ? JSON.stringify(value.str) : editable(value);
  const text = typed ?? shown;
  const reset = () => (type(undefined), setNone(false));
  const set = async (reason: string) => {
    if (!isNone && (typed === undefined || (shown && typed === shown))) return;
    const given = isNone ? {} : parsed(variable.type, text);
    const [unknown] = unknownFields(spec, variable.name, JSON.parse(given.jsonObj ?? given.jsonArr ?? "null"));
    if (unknown) throw Error(unknown);
    return target.apply({ assign: { variables: { [variable.name]: given }, accept: consentsIn(consents) } }, reason);
  };
  return (
    <Dialog
      question={`${target.name} will continue with the new value. Nothing else changes, and no step is repeated. An open form would keep showing the old value, so it needs a consent.`}
      hasReason
      act={set}
    >
      <Choice
        label="Variable"
        options={variables.map(({ name }) => [name, variableName(name, spec)])}
        value={variable.name}
        choose={(name) => (choose(name), reset())}
      />
      {!isNone && (
        <Fields
          of={[
            {
              name: "value",
              label: "New value",
              type: variable.type,
              isRequired: variable.type !== "STR" || masked,
              hint: HINTS[variable.type],
            },
          ]}
          values={{ value: text }}
          set={(texts) => type(texts.value)}
        />
      )}
      <label class="check">
        <input type="checkbox" checked={isNone} onChange={() => setNone(!isNone)} /> Set it to None
      </label>
      <TypedConsents text={consents} example="stale:approval" changed={consent} />
      <Retracing of={target} />
    </Dialog>
  );
}
