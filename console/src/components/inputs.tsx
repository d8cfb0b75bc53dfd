/** The form for a workflow's inputs. */

import { TASK_OPTIONS } from "../api/specs";
import type { ThreadVarDef, WfSpec } from "../contract";
import { type Asked, type AskedType, Fields } from "./dialog";
import { plain, text } from "./values";

function typeOf(variable: ThreadVarDef): AskedType {
  if (variable.varDef?.typeDef?.isAny) return "ANY";
  return variable.varDef?.typeDef?.primitiveType ?? variable.varDef?.type ?? "JSON_OBJ";
}

export function askedFor(spec?: WfSpec): Asked[] {
  const variables = spec?.threadSpecs?.[spec.entrypointThreadName ?? ""]?.variableDefs ?? [];
  return variables
    .filter((each) => each.varDef?.name !== TASK_OPTIONS)
    .map((each): Asked => {
      const fallback = each.varDef?.defaultValue;
      const hint = fallback ? `otherwise ${text(plain(fallback))}` : undefined;
      return {
        name: each.varDef!.name!,
        label: each.varDef!.name!,
        type: typeOf(each),
        isRequired: each.required,
        hint,
      };
    });
}

export function isInput(asked: Asked): boolean {
  return !!(asked.isRequired || asked.hint);
}

export function Inputs(props: {
  of?: WfSpec;
  texts: Record<string, string>;
  changed: (texts: Record<string, string>) => void;
}) {
  const asked = askedFor(props.of);
  const inputs = asked.filter(isInput);
  const others = asked.filter((each) => !inputs.includes(each));
  return (
    <>
      <Fields of={inputs} texts={props.texts} changed={props.changed} />
      {others.length > 0 && (
        <details>
          <summary>Variables that the workflow sets itself</summary>
          <Fields of={others} texts={props.texts} changed={props.changed} />
        </details>
      )}
    </>
  );
}
