/**
 * Translates between the keys of a schema and the paths at which a pydantic class reads its fields (`x-read-at`).
 *
 * The cluster stores and shows a value under the schema's keys, so the controls and the drafts have those.
 */

import { isObject, type Json, own } from "./documents";
import { memberOf, pointer } from "./drafts";
import type { Field, Part, Step } from "./schema";

/** Returns the document with each field at the path at which its class reads it. */
export function withAliases(field: Field, document: Json): Json {
  if (field.kind === "union") {
    const member = field.members()[memberOf(field, document)];
    return member ? withAliases(member, document) : document;
  }
  if (!field.isContainer) return document;
  const parts = field.parts();
  if (Array.isArray(document))
    return document.map((item, index) => withAliases(parts[index]?.field ?? field.item(), item));
  if (!isObject(document)) return document;
  const members = Object.entries(document).map(([key, value]) => {
    const inner = parts.find(({ name }) => name === key)?.field ?? field.item();
    return { key, value: withAliases(inner, value), alias: inner.schema["x-read-at"] };
  });
  const unmoved = Object.fromEntries(members.filter(({ alias }) => !alias).map(({ key, value }) => [key, value]));
  return members.reduce<Json>((whole, { alias, value }) => (alias ? placed(whole, alias, value) : whole), unmoved);
}

function placed(whole: Json | undefined, [step, ...rest]: Step[], value: Json): Json {
  if (step === undefined) return value;
  if (typeof step === "string") {
    const members = isObject(whole) ? whole : {};
    return { ...members, [step]: placed(own(members, step), rest, value) };
  }
  const index = Number(step);
  const items = Array.isArray(whole) ? [...whole] : [];
  // A negative index counts from the end, which must be beyond the items that are there.
  const length = index < 0 ? items.length - index : index + 1;
  while (items.length < length) items.push(null);
  return items.with(index, placed(items.at(index), rest, value));
}

/** Returns the path of the control for a refusal's path, which can have aliases. `parts` are the editor's variables. */
export function withoutAliases(parts: Part[], path: string): string {
  for (const { name, field } of parts) {
    const sent = (field.schema["x-read-at"] ?? [name]).map((step) => pointer("", String(step))).join("");
    if (`${path}/`.startsWith(`${sent}/`)) return pointer("", name) + inside(field, path.slice(sent.length));
  }
  return path;
}

function inside(field: Field, path: string): string {
  if (!path) return path;
  if (field.kind === "union") {
    const translations = field.members().map((member) => inside(member, path));
    return translations.find((translated) => translated !== path) ?? path;
  }
  if (field.kind !== "list" && field.kind !== "map") return withoutAliases(field.parts(), path);
  const item = path.split("/", 2).join("/");
  return item + inside(field.item(), path.slice(item.length));
}
