/** Confirmation dialogs, and forms for values. */

import { type ComponentChildren, createContext } from "preact";
import { useContext, useLayoutEffect, useRef, useState } from "preact/hooks";
import { useCommand } from "../api/hooks";
import { KeptKeys } from "../api/kept";
import { IsReadOnly } from "../api/permissions";
import { store } from "../api/session";
import type { VariableType, VariableValue } from "../contract";
import { Trouble } from "./layout";

interface OpenerProps {
  name: string;
  /** Why the action cannot succeed, such as the result of `useDenial`. The button is then disabled, and says why. */
  obstacle?: string;
  isWide?: boolean;
  isDangerous?: boolean;
  /** Whether it is the page's main action. */
  isPrimary?: boolean;
}

/** The values in an open dialog. `Fields` takes a draft of strings as its props. */
export interface Draft<V> {
  values: V;
  /** Replaces the values that it names. */
  set: (some: Partial<V>) => void;
}

/** What the user has confirmed. Strings have no space at either end. */
export interface Confirmed<V> {
  values: V;
  /** Only the values that differ from those at the opening. */
  changes: Partial<V>;
}

interface DialogProps<V> {
  question: string | ((values: V) => string);
  /** The values at the opening. Later ones are ignored, so that a live page does not disturb the user. */
  initial?: V;
  act: (reason: string, confirmed: Confirmed<V>) => Promise<unknown>;
  /** Whether the dialog asks for a reason, which the history of the runs records. */
  hasReason?: boolean;
  done?: () => void;
  /** Like that of the button, for an obstacle that depends on what the dialog has loaded or the user has chosen. */
  obstacle?: string;
  /** Whether the dialog still lacks something that `act` needs. */
  isIncomplete?: boolean | ((values: V) => boolean);
  children?: ComponentChildren | ((draft: Draft<V>) => ComponentChildren);
}

/**
 * A button with a confirmation dialog, which also shows any error. Each opening starts from `initial`.
 *
 *     <Action
 *       name="Set"
 *       question="The limit changes at once."
 *       obstacle={useDenial("ACL_WORKFLOW", "WRITE_METADATA")}
 *       initial={{ rate: limit.rate ?? "", burst: limit.burst ?? "" }}
 *       act={(reason, { changes }) => override(changes)}
 *     >
 *       {(draft) => <Fields of={SETTINGS} {...draft} />}
 *     </Action>
 *
 * Keep no state of a dialog in the component around it, where it would outlast the opening. If a dialog needs hooks,
 * give it a component that returns a `Dialog`, and put that in an `Opener`.
 */
export function Action<V extends object>(props: OpenerProps & DialogProps<V>) {
  return (
    <Opener {...props}>
      <Dialog {...props} />
    </Opener>
  );
}

const Opening = createContext<OpenerProps & { close: () => void }>(undefined!);

/** The button of an action. Its child is or returns a `Dialog`, and exists only while that is open. */
export function Opener(props: OpenerProps & { children: ComponentChildren }) {
  const { name, obstacle } = props;
  const dialog = useRef<HTMLDialogElement>(null);
  const [opening, open] = useState<{ wasPossible: boolean; kept: Set<string> }>();
  useLayoutEffect(() => {
    if (opening) dialog.current?.showModal();
  }, [opening]);
  if (useContext(IsReadOnly)) return null;
  const discard = () => opening?.kept.forEach((key) => store(key, undefined));
  // An action that leaves the page removes the dialog before its `close` event.
  const close = () => (discard(), dialog.current?.close());
  return (
    <>
      {/* With `disabled`, a keyboard or a finger could not reach the reason. */}
      <button
        type="button"
        class={obstacle ? "unavailable" : props.isDangerous ? "danger" : props.isPrimary ? "primary" : ""}
        aria-haspopup="dialog"
        aria-disabled={!!obstacle}
        title={obstacle}
        onClick={() => open({ wasPossible: !obstacle, kept: new Set() })}
      >
        {name}
      </button>
      {opening && (
        <dialog
          ref={dialog}
          aria-label={name}
          class={props.isWide ? "wide" : ""}
          onClose={() => (discard(), open(undefined))}
        >
          <Opening.Provider value={{ ...props, close }}>
            <KeptKeys.Provider value={opening.kept}>
              {opening.wasPossible || !obstacle ? props.children : <Frame />}
            </KeptKeys.Provider>
          </Opening.Provider>
        </dialog>
      )}
    </>
  );
}

/** The content of an `Opener`. */
export function Dialog<V extends object>(props: DialogProps<V>) {
  const { question, isIncomplete, children } = props;
  const { close } = useContext(Opening);
  const [initial] = useState(props.initial ?? ({} as V));
  const [typed, type] = useState(initial);
  const [reason, give] = useState("");
  const command = useCommand();
  const values = trimmed(typed);
  const submit = () =>
    command.run(async () => {
      await props.act(reason.trim(), { values, changes: differences(trimmed(initial), values) });
      close();
      props.done?.();
    });
  const draft: Draft<V> = { values: typed, set: (some) => type((before) => ({ ...before, ...some })) };
  const isWaiting = command.isBusy || (typeof isIncomplete === "function" ? isIncomplete(values) : isIncomplete);
  return (
    <Frame submit={isWaiting ? undefined : submit} obstacle={props.obstacle}>
      <p>{typeof question === "string" ? question : question(values)}</p>
      {typeof children === "function" ? children(draft) : children}
      {props.hasReason && (
        <label>
          Reason
          <input
            value={reason}
            placeholder="optional, recorded with your name"
            onInput={(event) => give(event.currentTarget.value)}
          />
        </label>
      )}
      <Trouble of={command.trouble} />
    </Frame>
  );
}

function Frame(props: { submit?: () => void; obstacle?: string; children?: ComponentChildren }) {
  const { submit, children } = props;
  const { name, obstacle = props.obstacle, isDangerous, close } = useContext(Opening);
  return (
    <form onSubmit={(event) => (event.preventDefault(), submit?.())}>
      <h2>{name}</h2>
      {children}
      {obstacle && (
        <p class="notice neutral" role="alert">
          <b>This is not possible.</b> {obstacle}
        </p>
      )}
      <footer>
        <button type="button" onClick={close}>
          Close
        </button>
        <button type="submit" class={isDangerous ? "danger" : "primary"} disabled={!submit || !!obstacle}>
          {name}
        </button>
      </footer>
    </form>
  );
}

/** A space at the end of a name is invisible. Data whose spaces count is kept in a nested object. */
function trimmed<V extends object>(values: V): V {
  const entries = Object.entries(values).map(([name, value]) => [
    name,
    typeof value === "string" ? value.trim() : value,
  ]);
  return Object.fromEntries(entries);
}

function differences<V extends object>(before: V, after: V): Partial<V> {
  const isChanged = ([name, value]: [string, unknown]) =>
    JSON.stringify(value) !== JSON.stringify(before[name as keyof V]);
  return Object.fromEntries(Object.entries(after).filter(isChanged)) as Partial<V>;
}

/** `options` has each value with its text. The children are a hint. */
export function Choice(props: {
  label: string;
  options: (string | [string, string])[];
  value: string;
  choose: (value: string) => void;
  children?: ComponentChildren;
}) {
  return (
    <label>
      <span>{props.label}</span>
      <select value={props.value} onChange={(event) => props.choose(event.currentTarget.value)}>
        {props.options.map((option) => {
          const [value, text] = typeof option === "string" ? [option, option] : option;
          return <option value={value}>{text}</option>;
        })}
      </select>
      {props.children && <small>{props.children}</small>}
    </label>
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

/** A field for each string of a draft. `valueOf` converts what was typed. */
export function Fields<V extends object>(props: { of: Asked[]; values: V; set: (values: V) => void }) {
  const texts = props.values as Record<string, string | undefined>;
  return (
    <div class="fields">
      {props.of.map((asked) => {
        const set = (text: string) => props.set({ ...props.values, [asked.name]: text });
        return (
          <label key={asked.name}>
            <span>
              {asked.label}
              {asked.isRequired && <b aria-hidden="true"> *</b>}
            </span>
            {asked.type === "BOOL" ? (
              <select
                value={texts[asked.name] ?? ""}
                required={asked.isRequired}
                onChange={(event) => set(event.currentTarget.value)}
              >
                <option value="">–</option>
                <option value="true">yes</option>
                <option value="false">no</option>
              </select>
            ) : asked.type.startsWith("JSON") ? (
              <textarea
                rows={4}
                value={texts[asked.name] ?? ""}
                required={asked.isRequired}
                placeholder={EXAMPLES[asked.type]}
                onInput={(event) => set(event.currentTarget.value)}
              />
            ) : (
              <input
                value={texts[asked.name] ?? ""}
                required={asked.isRequired}
                inputMode={asked.type === "INT" ? "numeric" : asked.type === "DOUBLE" ? "decimal" : "text"}
                placeholder={EXAMPLES[asked.type] ?? ""}
                onInput={(event) => set(event.currentTarget.value)}
              />
            )}
            {asked.hint && <small>{asked.hint}</small>}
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
