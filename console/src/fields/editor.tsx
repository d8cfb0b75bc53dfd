/** Edits named values: the fields of a form, the inputs of a run, or the content of an event. */

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Refusal } from "../api/calls";
import { useKept } from "../api/kept";
import type { Asked, AskedType } from "../components/dialog";
import { Trouble } from "../components/layout";
import { withAliases, withoutAliases } from "./aliases";
import { Control } from "./controls";
import { documentOf, encode, type Json, jsonText, own, type Values } from "./documents";
import { type Draft, draftOf, type Errors, pointer, Reader } from "./drafts";
import { messageOf, notAccepted } from "./refusals";
import { Field, labelOf, type Part, type Schema } from "./schema";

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
const INT_MAX = 2n ** 63n - 1n;

/** What to write into a control whose text the browser cannot read, and therefore reports as empty. */
const INCOMPLETE: Record<string, string> = {
  date: "Write a date that exists, with its day, month and year.",
  time: "Write the whole time, with its hour and minute.",
  "datetime-local": "Write a date that exists, and its time with hour and minute.",
};

/** The edits of the editors that `keepsSecrets`, by their keys. */
export const editsInMemory = new Map<string, Edits>();

function exceeds64Bits(text: string): boolean {
  return /^-?\d+$/.test(text) && BigInt.asIntN(64, BigInt(text)) !== BigInt(text);
}

interface Options {
  /** The first values. One that the user leaves alone is sent exactly as it is, with its tags. */
  given?: Values;
  /** Whether such a value also skips the checks, because the cluster has accepted it before. */
  trustsGiven?: boolean;
  /** Otherwise a default that the user leaves alone is not sent, so that a schedule follows a later version's. */
  sendsDefaults?: boolean;
  offersJson?: boolean;
  /** Whether masked edits also outlast the editor, until the page is reloaded. */
  keepsSecrets?: boolean;
  /** Whether the masked parts of `given` must be entered again. Otherwise their asterisks are sent. */
  refusesMasks?: boolean;
}

/** The edits are kept under `key` until `reset`. Masked ones stay in memory. */
export function useEditor(key: string, variables: Variable[], options: Options) {
  const { given, trustsGiven, sendsDefaults, offersJson, keepsSecrets, refusesMasks } = options;
  const [stored = NO_EDITS, store] = useKept<Edits>(key, (all) => {
    const unmasked = variables.filter(
      ({ name, field, isMasked }) => own(all, name) && !isMasked && !field.has("x-masked"),
    );
    return Object.fromEntries(unmasked.map(({ name }) => [name, all[name]!]));
  });
  const edits = editsInMemory.get(key) ?? stored;
  const keep = (next?: Edits) => {
    if (next && keepsSecrets) editsInMemory.set(key, next);
    else editsInMemory.delete(key);
    store(next);
  };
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
    throw Error(); // It has no message, because the summary below the fields shrinks with each correction.
  };
  const summary = [...errors].map(([path, text]) => {
    const [, first = "", ...rest] = path.split("/");
    const label = variables.find(({ name }) => pointer("", name) === `/${first}`)?.label ?? labelOf(first);
    const steps = rest.map((step) => (/^\d+$/.test(step) ? Number(step) + 1 : labelOf(step)));
    return label ? `${[label, ...steps].join(" › ")}: ${text}` : text;
  });
  const onInvalid = (event: Event) => {
    event.preventDefault(); // The browser's own message names neither the field nor what to write.
    const inputs = [...element.current!.querySelectorAll<HTMLInputElement>("input:invalid")];
    show(new Map(inputs.map((input) => [input.dataset.path!, INCOMPLETE[input.type] ?? input.validationMessage])));
  };

  const entriesOf = (reader: Reader, entered: Edits) =>
    variables.flatMap((variable) => {
      const { name, field, type, isRequired } = variable;
      const isTrusted = trustsGiven && !(refusesMasks && field.has("x-masked"));
      if (isTrusted && own(given, name) && !own(entered, name)) return [[name, given![name]]];
      const document = reader.read(field, draftFor(variable, entered), pointer("", name), isRequired);
      if (document === undefined) return [];
      if (type === "INT" && exceeds64Bits(String(document)))
        reader.errors.set(pointer("", name), `Write a whole number from ${-INT_MAX - 1n} to ${INT_MAX}.`);
      // Only a whole value reaches its class. A draft is shown again, so it keeps the schema's keys.
      const sent = reader.isPartial ? document : withAliases(field, document);
      if (own(entered, name)) return [[name, encode(type, sent)]];
      const value = own(given, name);
      if (!value && !isRequired && !sendsDefaults) return [];
      return [[name, value && jsonText(documentOf(value)) === jsonText(sent) ? value : encode(type, sent)]];
    });

  const sendWith = async (reader: Reader, send: Send, entered = edits) => {
    const entries = entriesOf(reader, entered);
    if (reader.errors.size > 0) refuse(reader.errors);
    show(new Map());
    try {
      await send(Object.fromEntries(entries));
    } catch (error) {
      if (error instanceof Refusal && error.code === "unavailable") throw notAccepted(error);
      if (!(error instanceof Refusal) || error.fields.length === 0) throw error;
      refuse(new Map(error.fields.map((wrong) => [withoutAliases(variables, wrong.path ?? ""), messageOf(wrong)])));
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
        const isAffected = (at: string) => `${at}/`.startsWith(`${path}/`) || path.startsWith(`${at}/`);
        show(new Map([...errors].filter(([at]) => !isAffected(at))), false);
      }}
    />
  );
  const internal = variables.filter((each) => each.isInternal);
  return {
    /** A new object after each change. */
    edits,
    fields: (
      <div class="editor parts" ref={element} onInvalidCapture={onInvalid}>
        {variables.filter((each) => !each.isInternal && !each.isChosenLast).map(control)}
        {internal.length > 0 && (
          <details>
            <summary>Variables that the workflow sets itself</summary>
            <div class="parts">{internal.map(control)}</div>
          </details>
        )}
        {summary.length > 0 && <Trouble of={Error(summary.join("\n"))} />}
      </div>
    ),
    /** Marks the fields that are wrong, or that the cluster refuses, and then throws. */
    submit: (send: Send, chosen: Edits = {}) =>
      sendWith(new Reader(false, refusesMasks), send, { ...edits, ...chosen }),
    /** Like `submit`, for values that may be incomplete. */
    save: (send: Send) => sendWith(new Reader(true), send),
    /** The values that `save` could send now, without the wrong ones. It marks nothing, so the user can type on. */
    draft: (): Values => {
      const reader = new Reader(true);
      const entries = entriesOf(reader, edits);
      const isWrong = (name: string) =>
        [...reader.errors.keys()].some((at) => `${at}/`.startsWith(`${pointer("", name)}/`));
      return Object.fromEntries(entries.filter(([name]) => !isWrong(name as string)));
    },
    reset: () => (keep(), show(new Map())),
  };
}
