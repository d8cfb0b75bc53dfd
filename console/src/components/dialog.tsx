/** Confirmation dialogs, and forms for values. */

import type { ComponentChildren } from "preact";
import { useContext, useLayoutEffect, useRef, useState } from "preact/hooks";
import { IsReadOnly } from "../api/permissions";
import type { VariableType, VariableValue } from "../contract";
import { Trouble } from "./layout";

/** A button with a confirmation dialog, which also shows any error. */
export function Action(props: {
  name: string;
  question: string;
  act: (reason: string) => Promise<unknown>;
  /** Whether the dialog asks for a reason, which the history of the runs records. */
  hasReason?: boolean;
  done?: () => void;
  opened?: () => void;
  closed?: () => void;
  /** Why the action is not possible. The button stays, so that its dialog can say so. */
  obstacle?: string;
  /** Whether the dialog still lacks something that `act` needs. */
  isIncomplete?: boolean;
  isWide?: boolean;
  isDangerous?: boolean;
  /** Whether it is the page's main action. */
  isPrimary?: boolean;
  children?: ComponentChildren;
}) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [trouble, tell] = useState<Error>();
  const [isBusy, work] = useState(false);
  const [isOpen, open] = useState(false);
  const [reason, give] = useState("");
  useLayoutEffect(() => {
    if (isOpen) dialog.current?.showModal();
  }, [isOpen]);
  if (useContext(IsReadOnly)) return null;
  const act = async (event: Event) => {
    event.preventDefault();
    work(true);
    tell(undefined);
    try {
      await props.act(reason.trim());
      dialog.current?.close();
      props.done?.();
    } catch (error) {
      tell(error as Error);
    } finally {
      work(false);
    }
  };
  return (
    <>
      <button
        type="button"
        class={props.obstacle ? "unavailable" : props.isDangerous ? "danger" : props.isPrimary ? "primary" : ""}
        title={props.obstacle}
        onClick={() => (tell(undefined), give(""), open(true), props.opened?.())}
      >
        {props.name}
      </button>
      <dialog
        ref={dialog}
        aria-label={props.name}
        class={props.isWide ? "wide" : ""}
        onClose={() => (open(false), props.closed?.())}
      >
        <form onSubmit={act}>
          <h2>{props.name}</h2>
          {props.obstacle ? (
            <p class="notice neutral" role="alert">
              <b>This is not possible.</b> {props.obstacle}
            </p>
          ) : (
            <>
              <p>{props.question}</p>
              {isOpen && props.children}
              {isOpen && props.hasReason && (
                <label>
                  Reason
                  <input
                    value={reason}
                    placeholder="optional, recorded with your name"
                    onInput={(event) => give(event.currentTarget.value)}
                  />
                </label>
              )}
            </>
          )}
          <Trouble of={trouble} />
          <footer>
            <button type="button" onClick={() => dialog.current?.close()}>
              Close
            </button>
            <button
              type="submit"
              class={props.isDangerous ? "danger" : "primary"}
              disabled={isBusy || props.isIncomplete || !!props.obstacle}
            >
              {props.name}
            </button>
          </footer>
        </form>
      </dialog>
    </>
  );
}

/** ANY is for a parameter without a type. It takes JSON, and other text as a string. */
export type AskedType = VariableType | "ANY";

export interface Asked {
  name: string;
  label: string;
  type: AskedType;
  isRequired?: boolean;
  isMasked?: boolean;
  hint?: string;
}

const EXAMPLES: Partial<Record<AskedType, string>> = {
  ANY: "JSON or text",
  JSON_OBJ: '{"id": 1}',
  JSON_ARR: "[1, 2]",
  TIMESTAMP: "2026-12-31T18:00:00Z",
};

/** A field for each value. `changed` gets the texts that were typed, `valueOf` makes values of them. */
export function Fields(props: {
  of: Asked[];
  texts: Record<string, string>;
  changed: (texts: Record<string, string>) => void;
}) {
  const { texts, changed } = props;
  return (
    <div class="fields">
      {props.of.map((each) => {
        const set = (text: string) => changed({ ...texts, [each.name]: text });
        return (
          <label key={each.name}>
            <span>
              {each.label}
              {each.isRequired && <b aria-hidden="true"> *</b>}
            </span>
            {each.type === "BOOL" ? (
              <select
                value={texts[each.name] ?? ""}
                required={each.isRequired}
                onChange={(event) => set(event.currentTarget.value)}
              >
                <option value="">–</option>
                <option value="true">yes</option>
                <option value="false">no</option>
              </select>
            ) : each.type.startsWith("JSON") ? (
              <textarea
                rows={4}
                value={texts[each.name] ?? ""}
                required={each.isRequired}
                placeholder={EXAMPLES[each.type]}
                onInput={(event) => set(event.currentTarget.value)}
              />
            ) : (
              <input
                value={texts[each.name] ?? ""}
                required={each.isRequired}
                inputMode={each.type === "INT" ? "numeric" : each.type === "DOUBLE" ? "decimal" : "text"}
                placeholder={EXAMPLES[each.type] ?? ""}
                onInput={(event) => set(event.currentTarget.value)}
              />
            )}
            {each.hint && <small>{each.hint}</small>}
          </label>
        );
      })}
    </div>
  );
}

const FIELDS: Record<VariableType, keyof VariableValue> = {
  STR: "str",
  INT: "int",
  DOUBLE: "double",
  BOOL: "bool",
  JSON_OBJ: "jsonObj",
  JSON_ARR: "jsonArr",
  TIMESTAMP: "utcTimestamp",
  BYTES: "bytes",
  WF_RUN_ID: "wfRunId",
};

function untypedValue(typed: string): VariableValue {
  let value: unknown;
  try {
    value = JSON.parse(typed);
  } catch {
    if (/^\s*[[{]/.test(typed)) throw Error(`${typed} is not valid JSON. If it is a string, put it in double quotes.`);
    return { str: typed };
  }
  if (value === null) return {};
  if (typeof value === "string") return { str: value };
  if (typeof value === "boolean") return { bool: value };
  if (typeof value === "number") return valueOf(/[.e]/i.test(typed) ? "DOUBLE" : "INT", typed.trim());
  return Array.isArray(value) ? { jsonArr: typed } : { jsonObj: typed };
}

export function valueOf(type: AskedType, typed: string): VariableValue {
  if (type === "ANY") return untypedValue(typed);
  if (type === "INT" && !/^\s*[+-]?\d+\s*$/.test(typed)) throw Error(`${typed} is not a whole number.`);
  // JSON has no NaN, so it would be sent as None.
  if (type === "DOUBLE" && !Number.isFinite(Number(typed))) throw Error(`${typed} is not a number.`);
  const value =
    type === "BOOL"
      ? typed === "true"
      : type === "DOUBLE"
        ? Number(typed)
        : type === "WF_RUN_ID"
          ? { id: typed }
          : typed;
  return { [FIELDS[type]]: value } as VariableValue;
}
