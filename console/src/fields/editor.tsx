/** Edits named values: the fields of a form, the inputs of a run, or the content of an event. */

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Refusal } from "../api/calls";
import { useKept } from "../api/kept";
import type { Asked, AskedType } from "../components/dialog";
import { Control } from "./controls";
import { documentOf, encode, type Json, jsonText, own, type Values } from "./documents";
import { type Draft, draftOf, type Errors, pointer, Reader } from "./drafts";
import { Field, type Part, type Schema } from "./schema";

export interface Variable extends Part {
  /** The type in which the value is sent. */
  type: AskedType;
  hint?: string;
  isMasked?: boolean;
  /** A variable that the workflow sets itself, although a start may give it. */
  isInternal?: boolean;
  proposed?: Json;
  /** Its value comes with `submit`, so it has no control. */
  isChosenLast?: boolean;
}

const SCHEMAS: Record<AskedType, Schema> = {
  ANY: {},
  STR: { type: "string" },
  INT: { type: "integer" },
  DOUBLE: { type: "number" },
  BOOL: { type: "boolean" },
  JSON_OBJ: { type: "object" },
  JSON_ARR: { type: "array" },
  TIMESTAMP: { type: "string", format: "date-time" },
  BYTES: { type: "string", contentEncoding: "base64" },
  WF_RUN_ID: { type: "string" },
};

/** Without a `field` from a schema, the control follows from the type in which the value is sent. */
export function variableOf(asked: Asked, field = new Field(SCHEMAS[asked.type])): Variable {
  return { ...asked, field, isRequired: !!asked.isRequired };
}

type Edits = Record<string, Draft>;
type Send = (values: Values) => Promise<unknown>;

const NO_EDITS: Edits = {};

interface Options {
  /** The first values. One that the user leaves alone is sent exactly as it is, with its tags. */
  given?: Values;
  /** Whether such a value also skips the checks, because the cluster has accepted it before. */
  trustsGiven?: boolean;
  /** Otherwise a default that the user leaves alone is not sent, so that a schedule follows a later version's. */
  sendsDefaults?: boolean;
  offersJson?: boolean;
}

/** The edits are kept under `key` until `reset`. Masked ones stay in memory. */
export function useEditor(key: string, variables: Variable[], options: Options) {
  const { given, trustsGiven, sendsDefaults, offersJson } = options;
  const [edits = NO_EDITS, keep] = useKept<Edits>(key, (all) => {
    const unmasked = variables.filter(
      ({ name, field, isMasked }) => own(all, name) && !isMasked && !field.has("x-masked"),
    );
    return Object.fromEntries(unmasked.map(({ name }) => [name, all[name]!]));
  });
  const [marked, mark] = useState({ key, errors: new Map() as Errors, takesFocus: false });
  const errors: Errors = marked.key === key ? marked.errors : new Map();
  const show = (errors: Errors, takesFocus = true) => mark({ key, errors, takesFocus });
  const element = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (marked.takesFocus) element.current?.querySelector<HTMLElement>("[data-wrong]")?.focus();
  }, [marked]);

  const draftFor = ({ name, field }: Variable, entered = edits) => {
    const value = own(given, name);
    return own(entered, name) ?? draftOf(field, value && documentOf(value));
  };

  const refuse = (errors: Errors): never => {
    show(errors);
    const lines = [...errors].map(([path, text]) => {
      const [, first, ...rest] = path.split("/");
      const label = variables.find(({ name }) => pointer("", name) === `/${first}`)?.label ?? first;
      return label
        ? `${[label, ...rest.map((each) => (/^\d+$/.test(each) ? Number(each) + 1 : each))].join(" › ")}: ${text}`
        : text;
    });
    throw Error(lines.join("\n"));
  };

  const sendWith = async (reader: Reader, send: Send, entered = edits) => {
    const entries = variables.flatMap((variable) => {
      const { name, field, type, isRequired } = variable;
      if (trustsGiven && own(given, name) && !own(entered, name)) return [[name, given![name]]];
      const document = reader.read(field, draftFor(variable, entered), pointer("", name), isRequired);
      if (document === undefined) return [];
      if (own(entered, name)) return [[name, encode(type, document)]];
      const value = own(given, name);
      if (!value && !isRequired && !sendsDefaults) return [];
      return [[name, value && jsonText(documentOf(value)) === jsonText(document) ? value : encode(type, document)]];
    });
    if (reader.errors.size > 0) refuse(reader.errors);
    show(new Map());
    try {
      await send(Object.fromEntries(entries));
    } catch (error) {
      if (!(error instanceof Refusal) || error.fields.length === 0) throw error;
      refuse(new Map(error.fields.map(({ path = "", expected }) => [path, `Expected ${expected}.`])));
    }
  };

  const control = (variable: Variable) => (
    <Control
      key={`${key}/${variable.name}`}
      {...variable}
      draft={draftFor(variable)}
      path={pointer("", variable.name)}
      errors={errors}
      switchFailed={offersJson ? show : undefined}
      changed={(draft, path) => {
        keep({ ...edits, [variable.name]: draft });
        show(new Map([...errors].filter(([at]) => !`${at}/`.startsWith(`${path}/`))), false);
      }}
    />
  );
  const internal = variables.filter((each) => each.isInternal);
  return {
    /** A new object after each change. */
    edits,
    fields: (
      <div class="editor parts" ref={element}>
        {variables.filter((each) => !each.isInternal && !each.isChosenLast).map(control)}
        {internal.length > 0 && (
          <details>
            <summary>Variables that the workflow sets itself</summary>
            <div class="parts">{internal.map(control)}</div>
          </details>
        )}
      </div>
    ),
    /** Marks the fields that are wrong, or that the cluster refuses, and then throws their summary. */
    submit: (send: Send, chosen: Edits = {}) => sendWith(new Reader(false), send, { ...edits, ...chosen }),
    /** Like `submit`, for values that may be incomplete. */
    save: (send: Send) => sendWith(new Reader(true), send),
    reset: () => (keep(), show(new Map())),
  };
}
