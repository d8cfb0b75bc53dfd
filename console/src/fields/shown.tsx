/** A typed value, for a person to read. No number is rounded, and no field is left out. */

import { Linked } from "../components/linked";
import { envelopeOf } from "../components/values";
import { isObject, type Json, type JsonObject, jsonText, own, withoutZoneName } from "./documents";
import { memberOf } from "./drafts";
import { textOf } from "./scalars";
import { Field, type Part } from "./schema";

const MASK = "*****";
const UNTYPED = new Field({});
const INSTANT = new Intl.DateTimeFormat([], { dateStyle: "medium", timeStyle: "long", hourCycle: "h23" });
const DAY = new Intl.DateTimeFormat([], { dateStyle: "medium", timeZone: "UTC" });

export function Shown({ field, value }: { field: Field; value: Json }) {
  if (value === MASK || field.schema["x-masked"] || envelopeOf(value))
    return <span class="masked">{envelopeOf(value) ?? "masked"}</span>;
  if (value === null || value === "" || (typeof value === "object" && Object.keys(value).length === 0))
    return <span class="faint">–</span>;
  if (field.kind === "union") return <Shown field={field.members()[memberOf(field, value)] ?? UNTYPED} value={value} />;
  if (isObject(value)) return <ShownParts of={field.parts()} value={value} others={field.item()} />;
  if (Array.isArray(value))
    return (
      <ul class="shown">
        {value.map((each, index) => (
          <li>
            <Shown field={field.parts()[index]?.field ?? field.item()} value={each} />
          </li>
        ))}
      </ul>
    );
  const text = String(value);
  if (typeof value === "boolean") return <>{value ? "yes" : "no"}</>;
  switch (textOf(field, value) && field.kind) {
    case "choice":
      return <>{field.choices().find((each) => jsonText(each.value) === jsonText(value))!.label}</>;
    case "decimal":
      return <Amount of={text} />;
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

/** Gaps separate the thousands. They mean the same in every country, and a copy of the amount does not have them. */
function Amount({ of }: { of: string }) {
  return (
    <span class="amount">
      {of.split(/(?<=^-?\d+)(?=(?:\d{3})+(?:\.|$))/).map((group) => (
        <span>{group}</span>
      ))}
    </span>
  );
}
