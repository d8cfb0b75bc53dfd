/** What a person has entered so far, and the value that it gives. */

import { isObject, type Json, type JsonObject, jsonText, MASK, own, parseJson } from "./documents";
import { checkConstraints, documentIn, textOf, valueIn } from "./scalars";
import type { Field, Part } from "./schema";

/** It is plain JSON, so that it can be stored. `{}` is a field without a value, which nobody has touched. */
export interface Draft {
  /** A scalar's text. The empty string also marks any other field that was emptied. */
  text?: string;
  parts?: Record<string, Draft>;
  items?: Draft[];
  /** The key of a map's item. */
  key?: string;
  /** The index of a union's member, whose draft this is too. */
  member?: number;
  /** The whole value as JSON, by the user's choice or because the controls cannot show it. */
  json?: string;
  /** A saved value that the type does not allow. The user sees it beside the empty control. */
  invalid?: string;
  /** JSON with what the controls cannot show: an unedited scalar with its zone, or a record's unknown fields. */
  original?: string;
}

export const EMPTIED: Draft = { text: "" };

/** Messages by the JSON Pointer of their field. */
export type Errors = Map<string, string>;

export function pointer(parent: string, name: string | number): string {
  return `${parent}/${String(name).replaceAll("~", "~0").replaceAll("/", "~1")}`;
}

export function draftOf(field: Field, value: Json | undefined = field.schema.default): Draft {
  if (value === undefined) return {};
  if (value === null) return field.kind === "json" && !field.schema.type ? { text: "null" } : EMPTIED;
  if (value === MASK && field.kind !== "text" && field.has("x-masked")) return { json: jsonText(MASK) };
  const hasEveryValue = field.kind === "choice" || field.kind === "date";
  return (
    fitted(field, value) ?? (hasEveryValue ? { ...EMPTIED, invalid: jsonText(value) } : { json: jsonText(value, 2) })
  );
}

function fitted(field: Field, value: Json): Draft | undefined {
  const partsOf = (whole: JsonObject | Json[]) =>
    Object.fromEntries(field.parts().map((part) => [part.name, draftOf(part.field, own(whole, part.name))]));
  switch (field.kind) {
    case "record": {
      if (!isObject(value)) return undefined;
      const parts = partsOf(value);
      const unknown = Object.entries(value).filter(([name]) => !own(parts, name));
      return { parts, original: jsonText(Object.fromEntries(unknown)) };
    }
    case "tuple":
      return Array.isArray(value) && value.length === field.parts().length ? { parts: partsOf(value) } : undefined;
    case "list":
      return Array.isArray(value) ? { items: value.map((each) => draftOf(field.item(), each)) } : undefined;
    case "map":
      if (!isObject(value)) return undefined;
      return { items: Object.entries(value).map(([key, each]) => ({ ...draftOf(field.item(), each), key })) };
    case "union": {
      const member = memberOf(field, value);
      return member < 0 ? undefined : { ...fitted(field.members()[member]!, value), member };
    }
    default: {
      const text = textOf(field, value);
      return text === undefined ? undefined : { text, original: jsonText(value) };
    }
  }
}

/** The index of the union's member that the value belongs to, or -1. A record that knows all keys is preferred. */
export function memberOf(union: Field, value: Json): number {
  const fits = (member: Field) => {
    if (member.kind === "record")
      return (
        isObject(value) &&
        member.parts().every(({ name, field, isRequired }) => {
          const part = own(value, name);
          const isTag = field.kind === "constant" || field.kind === "choice";
          return part === undefined ? !isRequired : part === null || !isTag || textOf(field, part) !== undefined;
        })
      );
    if (member.kind === "tuple") return Array.isArray(value) && value.length === member.parts().length;
    if (member.kind === "list") return Array.isArray(value);
    return member.kind === "map" ? isObject(value) : textOf(member, value) !== undefined;
  };
  const knowsAll = ({ schema }: Field) =>
    isObject(value) && Object.keys(value).every((key) => own(schema.properties, key));
  const exact = union.members().findIndex((each) => fits(each) && knowsAll(each));
  return exact < 0 ? union.members().findIndex(fits) : exact;
}

export function partOf(draft: Draft, { name, field }: Part): Draft {
  return own(draft.parts, name) ?? draftOf(field);
}

/** Whether the user must enter something. An empty field that allows None is None. */
export function isMandatory(field: Field, isRequired: boolean): boolean {
  return isRequired && !field.isNullable;
}

/** Turns drafts into values, and collects the errors of all fields. */
export class Reader {
  readonly errors: Errors = new Map();

  /**
   * With `isPartial`, fields may be missing or violate their constraints, as in a draft that is saved.
   * With `refusesMasks`, the receiver has no secret that asterisks could stand for.
   */
  constructor(
    readonly isPartial: boolean,
    private readonly refusesMasks = false,
  ) {}

  /** Undefined for a field that is left out, or has an error. */
  read(field: Field, draft: Draft, path: string, isRequired: boolean): Json | undefined {
    try {
      if ((draft.text === MASK || draft.json === jsonText(MASK)) && field.has("x-masked")) {
        if (this.refusesMasks) throw Error("It is masked. Enter it again.");
        return MASK;
      }
      const value = this.entered(field, draft, path, isMandatory(field, isRequired));
      if (value === undefined) return this.empty(field, draft, isRequired);
      // A default need not satisfy the constraints of its field.
      const isExempt = value === null || jsonText(value) === jsonText(field.schema.default ?? null);
      if (!this.isPartial && !isExempt && draft.json === undefined) checkConstraints(field, value);
      return value;
    } catch (error) {
      this.errors.set(path, (error as Error).message);
      return undefined;
    }
  }

  private empty(field: Field, draft: Draft, isRequired: boolean): Json | undefined {
    if (!isRequired && draft.text === undefined) return undefined;
    if (field.isNullable) return null;
    if (!isRequired) return field.kind === "text" && typeof field.schema.default === "string" ? "" : undefined;
    if (this.isPartial) return undefined;
    if (field.kind === "envelope") throw Error("The console cannot make the Stored or Sealed values that this needs.");
    if (field.kind === "file") throw Error("Upload a file.");
    throw Error(field.kind === "choice" || field.kind === "union" ? "Choose one." : "This field is required.");
  }

  private entered(field: Field, draft: Draft, path: string, isNeeded: boolean): Json | undefined {
    if (draft.json !== undefined)
      return draft.json.trim() ? documentIn(draft.json.trim(), field.schema.type) : undefined;
    if (field.isContainer && !isNeeded && !draft.parts && !draft.items) return undefined;
    const part = (each: Part) => this.read(each.field, partOf(draft, each), pointer(path, each.name), each.isRequired);
    const item = (each: Draft, key: string | number) => this.read(field.item(), each, pointer(path, key), true) ?? null;
    switch (field.kind) {
      case "record": {
        const entries = field.parts().map((each) => [each.name, part(each)]);
        const unknown = parseJson(draft.original ?? "{}") as JsonObject;
        return { ...unknown, ...Object.fromEntries(entries.filter(([, value]) => value !== undefined)) };
      }
      case "tuple":
        return field.parts().map((each) => part(each) ?? null);
      case "list":
        return (draft.items ?? []).map(item);
      case "map": {
        const entries = (draft.items ?? []).map(({ key = "", ...each }) => [key, item(each, key)] as const);
        if (new Map(entries).size < entries.length) throw Error("Two items have the same key.");
        return Object.fromEntries(entries);
      }
      case "union": {
        const member = field.members()[draft.member ?? -1];
        return member && (this.read(member, draft, path, true) ?? null);
      }
      case "constant":
        return field.schema.const ?? null;
      default:
        if (draft.original !== undefined) return parseJson(draft.original);
        return draft.text?.trim() ? valueIn(field, draft.text) : undefined;
    }
  }
}
