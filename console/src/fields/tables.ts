/** A list of flat records is a table. */

import { diffArrays } from "diff";
import { compareNumber, isNumber } from "lossless-json";
import { areEqual, isObject, type Json, own } from "./documents";
import { isNumeric, withoutExponent, withPlaces } from "./scalars";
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
  const texts = values.map((value) => (value === undefined ? "" : withoutExponent(String(value ?? 0))));
  if (!texts.every((text) => /^-?\d+(\.\d+)?$/.test(text))) return undefined;
  const numbers = texts.map((text) => text.split("."));
  const places = Math.max(0, ...numbers.map(([, fraction = ""]) => fraction.length));
  const units = numbers.map(([whole, fraction = ""]) => BigInt(whole + fraction.padEnd(places, "0")));
  return withPlaces(
    units.reduce((sum, unit) => sum + unit, 0n),
    places,
  );
}

/** The amounts 12.5 and 12.50 are the same. */
export function isSame(field: Field, one: Json, other: Json): boolean {
  const first = String(one);
  const second = String(other);
  return isNumeric(field) && isNumber(first) && isNumber(second) ? !compareNumber(first, second) : areEqual(one, other);
}

export type Column = Pick<Part, "name" | "label" | "field">;

export function cellOf(row: Json | undefined, { name, field }: Column): Json {
  const given = isObject(row) ? own(row, name) : undefined;
  return given === undefined ? (field.schema.default ?? null) : given;
}

/** The indexes of a proposed row and of the row that it has become. One is missing if the row was added or removed. */
export interface RowPair {
  before?: number;
  after?: number;
}

/** Rows have no ids. So it pairs equal rows, then rows with the same first text, and then those that are half equal. */
export function pairRows(columns: Column[], proposed: Json[], rows: Json[]): RowPair[] {
  type Likeness = (before: number, after: number) => boolean;
  const sharing = (compared: Column[], count: number): Likeness => {
    const [olds, news] = [proposed, rows].map((all) => all.map((row) => compared.map((part) => cellOf(row, part))));
    return (before, after) =>
      compared.filter(({ field }, at) => isSame(field, olds![before]![at]!, news![after]![at]!)).length >= count;
  };
  const name = columns.filter(({ field }) => field.kind === "text").slice(0, 1);
  const hasSameName = sharing(name, 1);
  const isHalfEqual = sharing(columns, columns.length / 2);
  const pair = (befores: number[], afters: number[], [comparator, ...weaker]: Likeness[]): RowPair[] => {
    if (!comparator) return [...befores.map((before) => ({ before })), ...afters.map((after) => ({ after }))];
    const pairs: RowPair[] = [];
    let removedCount = 0;
    let addedCount = 0;
    const pairGap = () => pairs.push(...pair(befores.splice(0, removedCount), afters.splice(0, addedCount), weaker));
    for (const { added, removed, count } of diffArrays(befores, afters, { comparator })) {
      if (removed) removedCount += count;
      else if (added) addedCount += count;
      else {
        pairGap();
        removedCount = 0;
        addedCount = 0;
        pairs.push(...befores.splice(0, count).map((before) => ({ before, after: afters.shift() })));
      }
    }
    pairGap();
    return pairs;
  };
  const isAlike: Likeness = (before, after) => hasSameName(before, after) && isHalfEqual(before, after);
  const likenesses = [sharing(columns, columns.length), isAlike, hasSameName, isHalfEqual];
  return pair([...proposed.keys()], [...rows.keys()], likenesses);
}
