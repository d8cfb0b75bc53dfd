/** A typed value, for a person to read. No number is rounded, and no field is left out. */

import { Linked } from "../components/linked";
import { envelopeOf } from "../components/values";
import { isObject, type Json, type JsonObject, jsonText, MASK, own, withoutZoneName } from "./documents";
import { memberOf } from "./drafts";
import { fileOf, FileView } from "./files";
import { isNumeric, POINT, textOf, withoutExponent } from "./scalars";
import { Field, type Part } from "./schema";
import { cellOf, type Column, columnsOf, isSame, pairRows, type RowPair, totalOf } from "./tables";

const UNTYPED = new Field({});
const INSTANT = new Intl.DateTimeFormat([], { dateStyle: "medium", timeStyle: "long", hourCycle: "h23" });
const DAY = new Intl.DateTimeFormat([], { dateStyle: "medium", timeZone: "UTC" });

/** `proposed` is the value that an answer has replaced. A table marks the cells that differ from it. */
export function Shown({ field, value, proposed }: { field: Field; value: Json; proposed?: Json }) {
  if (value === null || value === "" || (typeof value === "object" && Object.keys(value).length === 0))
    return <span class="faint">–</span>;
  if (value === MASK || field.schema["x-masked"] || envelopeOf(value))
    return <span class="masked">{envelopeOf(value) ?? "masked"}</span>;
  const [file, columns] = [fileOf(value), columnsOf(field)];
  if (file) return <FileView key={file.id} of={file} />;
  if (columns && Array.isArray(value) && value.every(isObject))
    return <ShownTable columns={columns} rows={value} proposed={Array.isArray(proposed) ? proposed : undefined} />;
  if (field.kind === "union") return <Shown field={field.members()[memberOf(field, value)] ?? UNTYPED} value={value} />;
  if (isObject(value)) return <ShownParts of={field.parts()} value={value} others={field.item()} />;
  if (Array.isArray(value))
    return (
      <ul class={value.every(fileOf) ? "shown gallery" : "shown"}>
        {value.map((each, index) => (
          <li>
            <Shown field={field.parts()[index]?.field ?? field.item()} value={each} />
          </li>
        ))}
      </ul>
    );
  const text = String(value);
  if (typeof value === "boolean" && !field.schema["x-labels"]) return <>{value ? "yes" : "no"}</>;
  switch (textOf(field, value) && field.kind) {
    case "choice":
      return <>{field.choices().find((each) => jsonText(each.value) === jsonText(value))!.label}</>;
    case "decimal":
      return <Amount of={withoutExponent(text)} />;
    case "date":
      return <time dateTime={text}>{DAY.format(new Date(text))}</time>;
    case "date-time":
      return /T.*[Z+-]/.test(text) ? (
        <span title={text}>{INSTANT.format(new Date(withoutZoneName(text)))}</span>
      ) : (
        <>{text.replace("T", " ")}</>
      );
    case "seconds":
      return <>{textOf(field, value)!.replace(/\d$/, "$&s")}</>;
    default:
      return <Linked text={text} />;
  }
}

/** Each part with its value or its default. `others` is the type of the keys that are not among the parts. */
export function entriesOf(parts: Part[], value: JsonObject, others = UNTYPED) {
  const unknown = Object.keys(value).filter((key) => key !== "$final" && !parts.some(({ name }) => name === key));
  return [...parts, ...unknown.map((name) => ({ name, label: name, field: others }))].map((part) => {
    const given = own(value, part.name);
    return { ...part, value: given === undefined ? (part.field.schema.default ?? null) : given };
  });
}

export function ShownParts({ of: parts, value, others }: { of: Part[]; value: JsonObject; others?: Field }) {
  return (
    <dl class="shown">
      {entriesOf(parts, value, others).map(({ name, label, field, value }) => (
        <div key={name}>
          <dt title={field.schema.description}>{label}</dt>
          <dd>
            <Shown field={field} value={value} />
          </dd>
        </div>
      ))}
    </dl>
  );
}

function ShownTable({ columns, rows, proposed }: { columns: Part[]; rows: JsonObject[]; proposed?: Json[] }) {
  const names = [...new Set(rows.flatMap((row) => Object.keys(row)))];
  const extra = names.filter((name) => !name.startsWith("$") && !columns.some((column) => column.name === name));
  const all = [...columns, ...extra.map((name) => ({ name, label: name, field: UNTYPED }))];
  const row = ({ before, after }: RowPair) => {
    const note = proposed && (before === undefined ? "added" : after === undefined ? "removed" : undefined);
    const earlier = proposed?.[before ?? -1];
    const value = after === undefined ? earlier : rows[after];
    return (
      <tr class={note && "changed"}>
        {all.map((column, index) => {
          const { label, field } = column;
          const isChanged = earlier !== undefined && !isSame(field, cellOf(value, column), cellOf(earlier, column));
          return (
            <td data-label={label} class={`${isNumeric(field) ? "number" : ""} ${isChanged ? "changed" : ""}`}>
              {isChanged && (
                <del>
                  <Shown field={field} value={cellOf(earlier, column)} />
                </del>
              )}{" "}
              <Shown field={field} value={cellOf(value, column)} />{" "}
              {note && index === 0 && <span class="detail changed">{note}</span>}
            </td>
          );
        })}
      </tr>
    );
  };
  return (
    <table class="records">
      <Heading of={all} />
      <tbody>{pairRows(all, proposed ?? [], rows).map(row)}</tbody>
      <Totals of={all} values={(column) => rows.map((value) => cellOf(value, column))} />
    </table>
  );
}

export function Heading({ of: columns, hasActions }: { of: Column[]; hasActions?: boolean }) {
  return (
    <thead>
      <tr>
        {columns.map(({ label, field }) => (
          <th scope="col" class={isNumeric(field) ? "number" : ""} title={field.schema.description}>
            {label}
          </th>
        ))}
        {hasActions && <td />}
      </tr>
    </thead>
  );
}

export function Totals<C extends Column>(props: { of: C[]; values: (column: C) => (Json | undefined)[] }) {
  if (!props.of.some(({ field }) => field.schema["x-total"])) return null;
  return (
    <tfoot>
      <tr>
        {props.of.map((column, index) => {
          if (!column.field.schema["x-total"]) return <td>{index === 0 && "Total"}</td>;
          const total = totalOf(props.values(column));
          return (
            <td class="number" data-label={column.label}>
              {total ? <Amount of={total} /> : "–"}
            </td>
          );
        })}
      </tr>
    </tfoot>
  );
}

/** Gaps separate the thousands. They mean the same in every country, and a copy of the amount does not have them. */
function Amount({ of }: { of: string }) {
  return (
    <span class="amount">
      {of.split(/(?<=^-?\d+)(?=(?:\d{3})+(?:\.|$))/).map((group) => (
        <span>{group.replace(".", POINT)}</span>
      ))}
    </span>
  );
}
