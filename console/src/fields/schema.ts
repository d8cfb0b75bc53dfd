/**
 * Reads the cluster's JSON Schemas, and chooses the kind of control for each value.
 *
 * The console uses no form library. react-jsonschema-form and JSON Forms hold numbers as doubles, which rounds them,
 * and their validator, Ajv, needs `eval`, which the console's content security policy forbids.
 */

import type { LosslessNumber } from "lossless-json";
import { isObject, type Json, own, parseJson } from "./documents";

export type Bound =
  | `${"min" | "max"}${"imum" | "Length" | "Items"}`
  | `${"exclusive" | "format" | "formatExclusive"}${"Minimum" | "Maximum"}`;

/** A key or an index. */
export type Step = string | LosslessNumber;

export interface Schema extends Partial<Record<Bound, LosslessNumber | string>> {
  $ref?: string;
  $defs?: Record<string, Schema>;
  anyOf?: Schema[];
  type?: string;
  format?: string;
  title?: string;
  description?: string;
  default?: Json;
  const?: Json;
  enum?: Json[];
  examples?: Json[];
  pattern?: string;
  contentEncoding?: string;
  properties?: Record<string, Schema>;
  required?: string[];
  additionalProperties?: Schema | boolean;
  items?: Schema | boolean;
  prefixItems?: Schema[];
  "x-buttons"?: boolean;
  "x-enum-varnames"?: string[];
  "x-envelope"?: string;
  "x-file"?: boolean;
  "x-fixed"?: boolean;
  "x-labels"?: Record<string, string>;
  "x-masked"?: boolean;
  "x-multiline"?: boolean;
  "x-read-at"?: Step[];
  "x-total"?: boolean;
}

const FORMATS = ["decimal", "date", "time", "date-time", "duration", "seconds"] as const;
const CONTAINERS = ["record", "tuple", "list", "map"] as const;

export type Kind =
  | (typeof FORMATS)[number]
  | (typeof CONTAINERS)[number]
  | "text"
  | "integer"
  | "number"
  | "choice"
  | "constant"
  | "union"
  | "envelope"
  | "file"
  | "json";

/** A named part of a record or a tuple. */
export interface Part {
  name: string;
  label: string;
  field: Field;
  isRequired: boolean;
}

/** A schema with its references resolved. Its parts are resolved on demand, because a type can contain itself. */
export class Field {
  readonly schema: Schema;
  readonly kind: Kind;
  readonly isNullable: boolean = false;

  constructor(
    schema: Schema,
    private readonly definitions = schema.$defs ?? {},
  ) {
    schema = this.resolved(schema);
    if (schema.anyOf) {
      const { anyOf, ...outer } = schema;
      const all = this.flattened(schema);
      const members = all.filter((each) => each.type !== "null");
      this.isNullable = members.length < all.length;
      schema = members.length === 1 ? { ...members[0], ...outer } : { ...outer, anyOf: members };
    }
    // A constant that may be None needs a control.
    if (this.isNullable && schema.const !== undefined) schema = { ...schema, const: undefined, enum: [schema.const] };
    this.schema = schema;
    this.kind = kindOf(schema);
  }

  get isContainer(): boolean {
    return CONTAINERS.some((each) => each === this.kind);
  }

  parts(): (Part & { title?: string })[] {
    const { prefixItems, properties = {}, required = [] } = this.schema;
    return Object.entries(prefixItems ?? properties).map(([name, schema], index) => ({
      name,
      title: schema.title,
      label: schema.title ?? (prefixItems ? `Part ${index + 1}` : labelOf(name)),
      field: new Field(schema, this.definitions),
      isRequired: !!prefixItems || required.includes(name),
    }));
  }

  /** The type of a list's items, or of a map's values. */
  item(): Field {
    const schema = this.schema.items ?? this.schema.additionalProperties;
    return new Field(typeof schema === "object" ? schema : {}, this.definitions);
  }

  members(): Field[] {
    return (this.schema.anyOf ?? []).map((each) => new Field(withTags(each), this.definitions));
  }

  choices(): { value: Json; label: string }[] {
    const { enum: values = [true, false], "x-enum-varnames": names, "x-labels": labels } = this.schema;
    return values.map((value, index) => {
      const given = own(labels, String(value));
      if (typeof given === "string") return { value, label: given };
      // A value such as 1 tells a person nothing, but its name does.
      const name = /\p{L}/u.test(String(value)) ? undefined : names?.[index];
      const label = name
        ? labelOf(name).toLowerCase()
        : value === true
          ? "yes"
          : value === false
            ? "no"
            : String(value ?? "none").replace(/(?<=\p{L})_(?=\p{L})/gu, " ");
      return { value, label };
    });
  }

  /** The same type, for a value that the user must enter: it has no default, and cannot be None. */
  withoutFallback(): Field {
    return new Field({ ...this.schema, default: undefined }, this.definitions);
  }

  /** Whether the value or any part of it has the keyword. */
  has(keyword: "x-masked" | "x-fixed" | "x-file" | "x-read-at"): boolean {
    const seen = new Set<unknown>();
    const search = (node: unknown): boolean => {
      if (typeof node !== "object" || node === null || seen.has(node)) return false;
      seen.add(node);
      const { $ref, [keyword]: isSet } = node as Schema;
      return (
        isSet === true ||
        Array.isArray(isSet) ||
        (typeof $ref === "string" && search(this.target($ref))) ||
        Object.values(node).some(search)
      );
    };
    return search(this.schema);
  }

  private target(reference: string): Schema {
    return this.definitions[reference.replace("#/$defs/", "")] ?? {};
  }

  private resolved({ $ref, ...beside }: Schema): Schema {
    if (!$ref) return beside;
    const target = this.resolved(this.target($ref));
    const properties = (target.properties ?? beside.properties) && { ...beside.properties, ...target.properties };
    const required = [...(target.required ?? []), ...(beside.required ?? [])];
    return { ...target, ...beside, ...(properties && { properties, required }) };
  }

  private flattened(schema: Schema): Schema[] {
    return schema.anyOf?.flatMap((each) => this.flattened(this.resolved(each))) ?? [schema];
  }
}

/** The choice of a union's member also chooses its tag. Any other literal stays a choice, because it can be a consent. */
function withTags(member: Schema): Schema {
  const tagged = (part: Schema) =>
    part.type === "string" && part.enum?.length === 1 ? { ...part, const: part.enum[0] } : part;
  const properties = member.properties && Object.entries(member.properties).map(([name, part]) => [name, tagged(part)]);
  return properties ? { ...member, properties: Object.fromEntries(properties) } : member;
}

function kindOf(schema: Schema): Kind {
  const { type, format, additionalProperties: values, items } = schema;
  const isTyped = (part: unknown) => isObject(part) && Object.keys(part).length > 0;
  if (schema["x-envelope"]) return "envelope";
  if (schema.properties?.content?.["x-file"]) return "file";
  if (schema.anyOf) return "union";
  if (schema.const !== undefined || type === "null") return "constant";
  if (schema.enum || type === "boolean") return "choice";
  if (type === "object") return schema.properties ? "record" : isTyped(values) ? "map" : "json";
  if (type === "array") return schema.prefixItems ? "tuple" : isTyped(items) ? "list" : "json";
  const plain = type === "string" ? "text" : type === "integer" || type === "number" ? type : "json";
  return FORMATS.find((each) => each === format) ?? plain;
}

/** Without a readable schema, the field takes any JSON. */
export function parseSchema(text = ""): Field {
  try {
    return new Field(parseJson(text) as Schema);
  } catch {
    return new Field({});
  }
}

/** `first_payment` becomes `First payment`. */
export function labelOf(name: string): string {
  return name.replaceAll("_", " ").replace(/^./, (first) => first.toUpperCase());
}
