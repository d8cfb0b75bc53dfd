/** A list of flat records is a table. */

import type { Json } from "./documents";
import type { Field, Part } from "./schema";

const COLUMNS_MAX = 8;

/** Undefined for any other type. */
export function columnsOf(list: Field): Part[] | undefined {
  if (list.kind !== "list" || list.item().kind !== "record" || list.item().isNullable) return undefined;
  const columns = list.item().parts();
  const isFlat = columns.every(({ field }) => !field.isContainer && !["union", "json"].includes(field.kind));
  const shown = columns.filter(({ field }) => field.kind !== "constant");
  return isFlat && shown.length > 0 && shown.length <= COLUMNS_MAX ? shown : undefined;
}

/** The exact sum, in which None counts as nothing. Undefined if a value is no plain number, such as a masked one. */
export function totalOf(values: (Json | undefined)[]): string | undefined {
  const parsed = values.map((each) => /^(-?\d+)(?:\.(\d+))?$/.exec(each === undefined ? "" : String(each ?? 0)));
  if (parsed.includes(null)) return undefined;
  const places = Math.max(0, ...parsed.map((each) => each![2]?.length ?? 0));
  const sum = parsed.reduce((total, each) => total + BigInt(each![1]! + (each![2] ?? "").padEnd(places, "0")), 0n);
  const digits = String(sum < 0 ? -sum : sum).padStart(places + 1, "0");
  return `${sum < 0 ? "-" : ""}${places ? `${digits.slice(0, -places)}.${digits.slice(-places)}` : digits}`;
}
