/** The controls for a value of any type. Each shows its description and its error. */

import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { Linked } from "../components/linked";
import { isObject, type Json, jsonText, own } from "./documents";
import { type Draft, draftOf, EMPTIED, type Errors, isMandatory, partOf, pointer, Reader } from "./drafts";
import { fileOf, FileView, Uploader } from "./files";
import { boundsText, isNumeric, reading } from "./scalars";
import { type Field, type Kind, labelOf, type Part } from "./schema";
import { Heading, Shown, Totals } from "./shown";
import { cellOf, columnsOf, isSame, pairRows } from "./tables";

interface Props {
  label: string;
  field: Field;
  isRequired: boolean;
  draft: Draft;
  path: string;
  errors: Errors;
  /** `path` is that of the control that the user has changed. */
  changed: (draft: Draft, path: string) => void;
  hint?: string;
  /** What the workflow has proposed. */
  proposed?: Json;
  /** A cell leaves its description to its column. */
  isCell?: boolean;
  /** If given, a record or a list can also be edited as JSON. It gets the errors that prevent a switch. */
  switchFailed?: (errors: Errors) => void;
}

const INPUT_TYPES: Partial<Record<Kind, string>> = { date: "date", time: "time", "date-time": "datetime-local" };
const JSON_EXAMPLES: Record<string, string> = { object: '{"id": 1}', array: "[1, 2]" };
const CELL_CHARACTERS_MAX = 40;
const DURATION_HINT = "A duration, such as 1h30m or 2d.";
const HINTS: Partial<Record<Kind, string>> = {
  "date-time": `In your time zone, ${new Intl.DateTimeFormat().resolvedOptions().timeZone}.`,
  duration: DURATION_HINT,
  seconds: DURATION_HINT,
  envelope: "Only the SDK and the command line can enter a Stored or Sealed value.",
};

export function Control(props: Props) {
  const { field, draft } = props;
  if (field.schema["x-fixed"]) return <Fixed {...props} />;
  if (draft.json !== undefined) return <Single {...props} />;
  if (field.kind === "file" || (field.kind === "list" && field.item().kind === "file")) return <Files {...props} />;
  if (field.kind === "constant") return null;
  if (field.kind === "union") return <Union {...props} />;
  return field.isContainer ? <Container {...props} /> : <Single {...props} />;
}

/** The texts below a control, and the attributes that tie them to it. */
function useNotes({ field, hint, isCell, path }: Props, error?: string) {
  const id = useId();
  const { description, contentEncoding } = field.schema;
  const bounds = boundsText(field);
  const hints = [description, hint, HINTS[field.kind], contentEncoding && "Base64", labelOf(bounds)];
  const sentences = [...new Set(hints)].flatMap((each) => (each ? each.replace(/(?<![.!?:])$/, ".") : []));
  const notes = (
    <div id={`${id}-notes`} class="field-notes">
      {error && <small class="trouble">{error}</small>}
      {sentences.length > 0 && !isCell && (
        <small>
          <Linked text={sentences.join(" ")} />
        </small>
      )}
    </div>
  );
  return { notes, attributes: { id, "aria-describedby": `${id}-notes`, "data-path": path, "data-wrong": error && "" } };
}

function Labelled(props: { of: Props; id: string; children: ComponentChildren }) {
  const { label, field, isRequired } = props.of;
  return (
    <div class="field">
      <label for={props.id} class={isMandatory(field, isRequired) ? "required" : undefined}>
        {label}
      </label>
      {props.children}
    </div>
  );
}

function valueOf(field: Field, draft: Draft): Json | undefined {
  return new Reader(true).read(field, draft, "", true);
}

/** The error of a value with one control, or else those inside it. */
function errorOf({ path, errors }: Props): string | undefined {
  const inner = [...errors].filter(([at]) => at.startsWith(`${path}/`));
  const texts = inner.map(([at, text]) => `${at.slice(path.length + 1)}: ${text}`);
  return errors.get(path) ?? (texts.join(" ") || undefined);
}

function Fixed({ label, field, draft, path, errors }: Props) {
  return (
    <div class="field fixed">
      <span class="label">{label}</span>
      <Shown field={field} value={valueOf(field, draft) ?? null} />
      {errors.has(path) && <small class="trouble">{errors.get(path)}</small>}
    </div>
  );
}

function Files(props: Props) {
  const { field, draft, path, changed } = props;
  const { notes, attributes } = useNotes(props, errorOf(props));
  const isMultiple = field.kind === "list";
  const item = isMultiple ? field.item() : field;
  const drafts = isMultiple ? (draft.items ?? []) : [draft];
  const set = (items: Draft[]) => changed(isMultiple ? { items } : (items.at(-1) ?? EMPTIED), path);
  return (
    <Labelled of={props} id={attributes.id}>
      {drafts.map((each, index) => {
        const file = fileOf(valueOf(item, each));
        return (
          file && (
            <div class="uploaded" key={file.id}>
              <FileView of={file} />
              <button type="button" class="small" onClick={() => set(drafts.toSpliced(index, 1))}>
                Remove<span class="unseen"> {file.name}</span>
              </button>
            </div>
          )
        );
      })}
      <Uploader {...{ attributes, isMultiple }} uploaded={(file) => set([...drafts, draftOf(item, file)])} />
      {notes}
    </Labelled>
  );
}

/** The rows of a list of flat records. */
function Rows(props: Props & { columns: Part[]; remover?: (index: number) => ComponentChildren }) {
  const { draft, path, errors, changed, columns, remover, proposed } = props;
  const items = draft.items ?? [];
  const rows = items.map((item) =>
    Object.fromEntries(columns.map((column) => [column.name, valueOf(column.field, partOf(item, column)) ?? null])),
  );
  const earlier = Array.isArray(proposed) ? proposed : [];
  const origins = new Map(pairRows(columns, earlier, rows).map(({ before = -1, after }) => [after, earlier[before]]));
  const cell = (item: Draft, index: number, column: Part) => {
    const before = origins.get(index);
    const isChanged = isObject(before) && !isSame(column.field, cellOf(rows[index], column), cellOf(before, column));
    return (
      <td class={`${isNumeric(column.field) ? "number" : ""} ${isChanged ? "changed" : ""}`}>
        <Control
          {...column}
          isCell
          draft={partOf(item, column)}
          path={pointer(pointer(path, index), column.name)}
          errors={errors}
          changed={(inner, at) =>
            changed({ items: items.with(index, { ...item, parts: { ...item.parts, [column.name]: inner } }) }, at)
          }
        />
      </td>
    );
  };
  return (
    <table class="records">
      <Heading of={columns} hasActions={!!remover} />
      <tbody>
        {items.map((item, index) => (
          <tr aria-label={`${props.label} ${index + 1}`}>
            {columns.map((column) => cell(item, index, column))}
            {remover && <td>{remover(index)}</td>}
          </tr>
        ))}
      </tbody>
      <Totals of={columns} values={(column) => items.map((item) => valueOf(column.field, partOf(item, column)))} />
    </table>
  );
}

/** One control. It also shows the errors inside its value, which have no control of their own. */
function Single(props: Props) {
  const { field, draft, path, changed } = props;
  const { kind, schema } = field;
  const error = errorOf(props);
  const { notes, attributes } = useNotes(props, error);
  const isJson = draft.json !== undefined;
  const text = draft.json ?? draft.text ?? "";
  const isProse = kind === "text" && schema.format !== "password";
  // A single line would drop the line breaks of a proposal. The control must not change while the user types.
  const isLong = useRef(!!schema["x-multiline"] || (props.isCell && isProse && text.length > CELL_CHARACTERS_MAX));
  isLong.current ||= kind === "text" && text.includes("\n");
  const type = kind === "text" && schema.format === "password" ? "password" : INPUT_TYPES[kind];
  const common = {
    ...attributes,
    "aria-invalid": !!error,
    "aria-required": isMandatory(field, props.isRequired),
    value: text,
    onInput: ({ currentTarget: { value } }: { currentTarget: { value: string } }) =>
      changed(isJson && (value || field.isContainer) ? { json: value } : { text: value }, path),
  };
  const fallback = field.isNullable || kind === "text" ? undefined : draftOf(field).text;
  const warning = draft.invalid
    ? `The earlier value ${draft.invalid} is not valid here.`
    : draft.original === undefined && reading(field, text);
  return (
    <Labelled of={props} id={attributes.id}>
      {isJson || kind === "json" ? (
        <textarea
          {...common}
          rows={schema.type ? 4 : 1}
          spellcheck={false}
          placeholder={JSON_EXAMPLES[schema.type ?? ""] ?? "JSON or text"}
        />
      ) : kind === "envelope" ? (
        <input {...common} readOnly value={text && schema["x-envelope"]!.slice(1)} />
      ) : kind === "choice" ? (
        <select {...common} value={text || (fallback ?? "")}>
          {!fallback && <option value="">–</option>}
          {field.choices().map(({ value, label }) => (
            <option value={jsonText(value)}>{label}</option>
          ))}
        </select>
      ) : isLong.current ? (
        <textarea {...common} class="prose" rows={props.isCell ? 2 : 4} />
      ) : (
        <input
          {...common}
          {...(type && ({ type } as object))}
          step={kind !== "text" && /:\d\d:/.test(text) ? 1 : undefined}
          class={kind === "text" ? undefined : "short"}
          inputMode={keypadOf(field)}
          placeholder={fallback}
          autocomplete="off"
          list={schema.examples && `${attributes.id}-examples`}
        />
      )}
      {schema.examples && (
        <datalist id={`${attributes.id}-examples`}>
          {schema.examples.map((each) => (
            <option value={String(each)} />
          ))}
        </datalist>
      )}
      {warning && (
        <small class="warning" role="status">
          {warning}
        </small>
      )}
      {notes}
      {isJson && field.isContainer && <JsonSwitch {...props} />}
    </Labelled>
  );
}

/** A phone's keypads have no minus sign. */
function keypadOf(field: Field): "numeric" | "decimal" | undefined {
  const { minimum, exclusiveMinimum, formatMinimum, formatExclusiveMinimum } = field.schema;
  const lowest = exclusiveMinimum ?? minimum ?? formatExclusiveMinimum ?? formatMinimum;
  if (!isNumeric(field) || !lowest || String(lowest).startsWith("-")) return undefined;
  return field.kind === "integer" ? "numeric" : "decimal";
}

function JsonSwitch({ field, draft, path, changed, switchFailed }: Props) {
  if (!switchFailed) return null;
  const isJson = draft.json !== undefined;
  const toggle = () => {
    const reader = new Reader(true);
    const value = reader.read(field, draft, path, true) ?? null;
    if (reader.errors.size > 0) switchFailed(reader.errors);
    else changed(isJson ? draftOf(field, value) : { json: jsonText(value, 2) }, path);
  };
  return (
    <button type="button" class="small" onClick={toggle}>
      {isJson ? "Edit as fields" : "Edit as JSON"}
    </button>
  );
}

function Union(props: Props) {
  const { label, field, draft, path, errors, changed } = props;
  const members = field.members();
  const member = members[draft.member ?? -1];
  const { notes, attributes } = useNotes(props, member ? undefined : errors.get(path));
  const nameOf = ({ schema, kind }: Field) => schema.title ?? labelOf(String(schema.const ?? schema.format ?? kind));
  return (
    <>
      <Labelled of={props} id={attributes.id}>
        <select
          {...attributes}
          aria-invalid={!member && errors.has(path)}
          value={draft.member ?? ""}
          onInput={({ currentTarget: { value } }) => changed(value ? { member: Number(value) } : EMPTIED, path)}
        >
          <option value="">–</option>
          {members.map((each, index) => (
            <option value={index}>{nameOf(each)}</option>
          ))}
        </select>
        {notes}
      </Labelled>
      {member && (
        <Control
          key={draft.member}
          {...{ draft, path, errors }}
          label={`${label}: ${nameOf(member)}`}
          field={member}
          isRequired
          changed={(inner, at) => changed({ ...inner, member: draft.member }, at)}
        />
      )}
    </>
  );
}

function Container(props: Props) {
  const { label, field, draft, path, errors, changed } = props;
  const { notes, attributes } = useNotes(props, errors.get(path));
  const isCollection = field.kind === "list" || field.kind === "map";
  const isNeeded = isMandatory(field, props.isRequired);
  const hasParts = !isCollection && (isNeeded || !!draft.parts);
  const items = draft.items ?? [];
  const isResizable = isCollection && !(field.item().has("x-fixed") && props.proposed !== undefined);
  const hasRowErrors = items.some((item, index) => item.json !== undefined || errors.has(pointer(path, index)));
  const columns = items.length > 0 && !hasRowErrors && columnsOf(field);

  // The focus moves to what was added, and must not be lost with a button that removes itself.
  const [fieldset, focused] = [useRef<HTMLFieldSetElement>(null), useRef("")];
  useLayoutEffect(() => {
    const target = focused.current && [...fieldset.current!.querySelectorAll(`:scope > ${focused.current}`)].at(-1);
    const added = target && (target.querySelector(":scope > tbody > tr:last-child") ?? target);
    if (added) added.querySelector<HTMLElement>("input, select, textarea, button")?.focus();
    focused.current = "";
  });
  const button = (verb: string, what: string, next: Draft, focus: string) => (
    <button type="button" class="small" onClick={() => ((focused.current = focus), changed(next, path))}>
      {verb}
      <span class="unseen"> {what}</span>
    </button>
  );
  const without = (index: number) =>
    items.length === 1 && field.isNullable ? EMPTIED : { items: items.toSpliced(index, 1) };
  const remover = (index: number) => button("Remove", `${label} ${index + 1}`, without(index), ".actions");
  return (
    <fieldset ref={fieldset} {...attributes} tabIndex={-1}>
      <legend>{label}</legend>
      {notes}
      {hasParts && (
        <div class="parts">
          {field.parts().map((part) => (
            <Control
              key={part.name}
              {...part}
              draft={partOf(draft, part)}
              proposed={isObject(props.proposed) ? own(props.proposed, part.name) : undefined}
              path={pointer(path, part.name)}
              errors={errors}
              changed={(inner, at) => changed({ ...draft, parts: { ...draft.parts, [part.name]: inner } }, at)}
            />
          ))}
        </div>
      )}
      {columns && <Rows {...props} columns={columns} remover={isResizable ? remover : undefined} />}
      {(columns ? [] : items).map((item, index) => (
        <div class="entry">
          <div class="parts">
            {field.kind === "map" && (
              <label>
                Key {index + 1}
                <input
                  value={item.key ?? ""}
                  onInput={(event) =>
                    changed({ items: items.with(index, { ...item, key: event.currentTarget.value }) }, path)
                  }
                />
              </label>
            )}
            <Control
              label={`${label} ${index + 1}`}
              field={field.item()}
              isRequired
              draft={item}
              path={pointer(path, field.kind === "map" ? (item.key ?? "") : index)}
              errors={errors}
              changed={(inner, at) => changed({ items: items.with(index, { ...inner, key: item.key }) }, at)}
            />
          </div>
          {isResizable && remover(index)}
        </div>
      ))}
      <div class="actions">
        {isResizable && button("Add", `to ${label}`, { items: [...items, {}] }, ":is(.entry, table)")}
        {!isCollection && !hasParts && button("Fill in", label, { parts: {} }, ".parts")}
        {hasParts &&
          !isNeeded &&
          button(field.isNullable ? "Remove" : "Reset", label, field.isNullable ? EMPTIED : draftOf(field), ".actions")}
        <JsonSwitch {...props} />
      </div>
    </fieldset>
  );
}
