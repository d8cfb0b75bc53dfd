/** Finds misspelled fields in a variable's new value. The cluster would ignore them, for the sake of newer workers. */

import type { WfSpec } from "../../contract";

/** A Python type, in the grammar of `statemachine/programs/codec/linker.py`. */
type Description = string | [string, ...any[]];

interface Class {
  fields: { name: string; key?: string; type: Description; aliases?: unknown[][] }[];
  root?: boolean;
  keeps_extra?: boolean;
  tag?: object;
  computed?: string[];
}

/** Returns a message for each field that the variable's type lacks. */
export function unknownFields(spec: WfSpec, variable: string, value: unknown): string[] {
  const module = JSON.parse(spec.module ?? "{}");
  const classes: Record<string, Class> = module.classes ?? {};

  function within(path: string, value: unknown, type?: Description): string[] {
    if (!Array.isArray(type) || typeof value !== "object" || value === null) return [];
    const [kind, first, second] = type;
    const parts = Object.entries(value);
    if (kind === "checked") return within(path, value, first);
    if (kind === "recursive") return within(path, value, second);
    if (kind === "dict") return parts.flatMap(([key, part]) => within(`${path}.${key}`, part, second));
    if (Array.isArray(value) && ["list", "set", "frozenset", "vartuple", "tuple"].includes(kind))
      return value.flatMap((item, at) => within(`${path}[${at}]`, item, kind === "tuple" ? type[at + 1] : first));
    if (kind === "union") {
      const members = type.slice(1).filter((member) => member !== "none");
      return members.map((member) => within(path, value, member)).toSorted((a, b) => a.length - b.length)[0] ?? [];
    }
    if (kind !== "record" || Array.isArray(value) || "$class" in value) return [];
    const { fields, root, keeps_extra, tag = {}, computed = [] } = classes[first]!;
    if (root) return within(path, value, fields[0]?.type);
    return parts.flatMap(([key, part]) => {
      const field = fields.find((each) => each.key === key || each.name === key);
      if (field) return within(`${path}.${key}`, part, second?.fields?.[field.name] ?? field.type);
      const isAlias = fields.some(({ aliases = [] }) => aliases.some(([first]) => first === key));
      if (isAlias || keeps_extra || ["$final", ...Object.keys(tag), ...computed].includes(key)) return [];
      return `${path} has no field "${key}". It has ${fields.map((each) => each.key ?? each.name).join(", ")}.`;
    });
  }

  return within(variable, value, module.variables?.[variable] ?? module.locals?.[variable]);
}
