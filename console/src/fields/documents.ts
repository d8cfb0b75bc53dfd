/** Values as JSON documents. A number keeps its digits, which JavaScript's own numbers would round. */

import { compareLosslessNumber, isLosslessNumber, LosslessNumber, parse, stringify } from "lossless-json";
import { idText } from "../api/ids";
import { type AskedType, valueOf } from "../components/dialog";
import type { VariableValue } from "../contract";

export type Json = null | boolean | string | LosslessNumber | Json[] | JsonObject;
export type JsonObject = { [key: string]: Json };
export type Values = Record<string, VariableValue>;

export const MASK = "*****";

export const parseJson = (text: string) => parse(text, null, { onDuplicateKey: ({ newValue }) => newValue }) as Json;
export const jsonText = (value: Json, indent?: number) => stringify(value, null, indent)!;

export function isObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !isLosslessNumber(value);
}

/** A field may have the name of something that every object inherits, such as `constructor`. */
export function own<T>(from: Record<string, T> | T[] | undefined, name: string): T | undefined {
  return from && Object.hasOwn(from, name) ? (from as Record<string, T>)[name] : undefined;
}

/** The order of keys does not matter, and a missing value equals null. */
export function areEqual(one: Json = null, other: Json = null): boolean {
  if (isObject(one) && isObject(other))
    return Object.keys({ ...one, ...other }).every((key) => areEqual(own(one, key), own(other, key)));
  if (Array.isArray(one) && Array.isArray(other))
    return one.length === other.length && one.every((each, index) => areEqual(each, other[index]));
  return isLosslessNumber(one) && isLosslessNumber(other) ? compareLosslessNumber(one, other) === 0 : one === other;
}

/** A float keeps its point and the sign of its zero, as in Python. */
function floatText(number: number): string {
  return Object.is(number, -0) ? "-0.0" : `${number}`.replace(/^-?\d+$/, "$&.0");
}

export function documentOf(value: VariableValue = {}): Json {
  const json = value.jsonObj ?? value.jsonArr;
  if (json !== undefined) {
    try {
      return parseJson(json);
    } catch {
      return json; // The cluster does not check a saved draft.
    }
  }
  const number = value.int ?? (value.double === undefined ? undefined : floatText(value.double));
  if (number !== undefined) return Number.isFinite(Number(number)) ? new LosslessNumber(`${number}`) : `${number}`;
  if (value.wfRunId) return idText(value.wfRunId);
  if (value.array) return (value.array.items ?? []).map(documentOf);
  if (value.map)
    return Object.fromEntries((value.map.entries ?? []).map((each) => [documentOf(each.key), documentOf(each.value)]));
  if (value.struct) {
    const fields = Object.entries(value.struct.struct?.fields ?? {});
    return Object.fromEntries(fields.map(([name, field]) => [name, documentOf(field.value)]));
  }
  return value.str ?? value.bool ?? value.utcTimestamp ?? value.bytes ?? null;
}

export function encode(type: AskedType, document: Json): VariableValue {
  if (document === null) return {};
  if (type === "ANY" || type.startsWith("JSON") || Array.isArray(document) || isObject(document))
    return valueOf("ANY", jsonText(document));
  return valueOf(type, type === "TIMESTAMP" ? withoutZoneName(String(document)) : String(document));
}

/** A timestamp can end with its zone, as in `+01:00[Europe/Berlin]` (RFC 9557). */
export function withoutZoneName(timestamp: string): string {
  return timestamp.replace(/\[.+\]$/, "");
}
