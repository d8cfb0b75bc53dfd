/** Converts between the text in a control and its value. Text that could mean two values is refused. */

import { compareNumber, isLosslessNumber, isNumber, LosslessNumber } from "lossless-json";
import { secondsOf } from "../components/time";
import { isObject, type Json, jsonText, parseJson, withoutZoneName } from "./documents";
import type { Bound, Field } from "./schema";

/** How the browser's language writes numbers. */
export const POINT = (0.5).toLocaleString().includes(",") ? "," : ".";
const OTHER = POINT === "," ? "." : ",";

export function isNumeric({ kind }: Field): boolean {
  return kind === "integer" || kind === "number" || kind === "decimal";
}

/** A number with a larger exponent keeps it, because nobody could count its zeros. */
const EXPONENT_MAX = 100;

/** The same number without an exponent. Python writes a Decimal as `2.0E+2` or `1E-7` after some divisions. */
export function withoutExponent(text: string): string {
  const [, sign, whole, fraction = "", exponent] = /^(-?)(\d+)(?:\.(\d*))?e([+-]?\d+)$/i.exec(text) ?? [];
  if (!whole || Math.abs(Number(exponent)) > EXPONENT_MAX) return text;
  const places = fraction.length - Number(exponent);
  return sign + withPlaces(BigInt(whole + fraction) * 10n ** BigInt(Math.max(0, -places)), Math.max(0, places));
}

/** Writes a count of hundredths, for example, as a number with two places. */
export function withPlaces(units: bigint, places: number): string {
  const digits = String(units < 0 ? -units : units).padStart(places + 1, "0");
  return `${units < 0 ? "-" : ""}${places ? `${digits.slice(0, -places)}.${digits.slice(-places)}` : digits}`;
}

/** The value as its control holds it. Undefined if the control cannot show it. */
export function textOf(field: Field, value: Json): string | undefined {
  const string = typeof value === "string" ? value : undefined;
  const number = isLosslessNumber(value) ? value.value : undefined;
  switch (field.kind) {
    case "json":
    case "envelope":
    case "file":
      return jsonText(value, 2);
    case "constant":
      return jsonText(value) === jsonText(field.schema.const ?? null) ? "" : undefined;
    case "choice":
      return field
        .choices()
        .map((each) => jsonText(each.value))
        .find((each) => each === jsonText(value));
    case "integer":
      return number?.match(/^-?\d+$/)?.[0];
    case "number":
      return number?.replace(".", POINT);
    case "decimal":
      return (number ?? string) && withoutExponent(String(value)).replace(".", POINT);
    case "seconds":
      return number && durationText(number);
    case "date":
      return string && new Date(string).toJSON()?.slice(0, 10) === string ? string : undefined;
    case "time":
      return string?.match(/^(\d\d:\d\d(?::\d\d)?)(?:\.\d+)?$/)?.[1]?.replace(/(?<=:\d\d):00$/, "");
    case "date-time":
      return string?.match(/^\d{4}-\d\d-\d\dT/) ? localText(new Date(withoutZoneName(string))) : undefined;
    default:
      return string;
  }
}

/** Throws an error that tells the user what to correct. */
export function valueIn(field: Field, text: string): Json {
  const typed = text.trim();
  switch (field.kind) {
    case "json":
      return documentIn(typed, field.schema.type);
    case "choice":
      return parseJson(text);
    case "decimal":
      return numberIn(field, typed);
    case "integer":
    case "number":
      return new LosslessNumber(numberIn(field, typed));
    case "seconds":
      return new LosslessNumber(secondsIn(typed));
    case "duration":
      return /^-?P/.test(typed) ? typed : secondsIn(typed).replace(/^(-?)(.+)/, "$1PT$2S");
    case "date":
      return withFullYear(typed);
    case "time":
      return typed.padEnd("00:00:00".length, ":00");
    case "date-time":
      return timestampIn(withFullYear(typed));
    default:
      if (field.schema.contentEncoding === "base64" && !/^[\w+/-]*={0,2}$/.test(text))
        throw Error("Write the bytes in Base64, as in aGk= for the text hi.");
      return text;
  }
}

/** A browser takes `03/01/27` for the year 27. Only the user knows the century. */
function withFullYear(typed: string): string {
  if (!/^[1-9]\d{3}-/.test(typed)) throw Error(`Write the year with four digits, as in ${new Date().getFullYear()}.`);
  return typed;
}

/** Without a `type`, text that does not look like JSON is a string. */
export function documentIn(typed: string, type?: string): Json {
  let value: Json;
  try {
    value = parseJson(typed);
  } catch (error) {
    if (!type && !/^[[{]/.test(typed)) return typed;
    throw Error(`This is not valid JSON: ${(error as Error).message}.`);
  }
  if (value !== null && (type === "object" ? !isObject(value) : type === "array" && !Array.isArray(value)))
    throw Error(`Expected a JSON ${type}.`);
  return value;
}

function numberIn(field: Field, typed: string): string {
  const { kind } = field;
  if (hasThreeDecimals(field, typed) && typed.endsWith("0"))
    throw Error(`${typed} has two readings. Write ${typed.replace(POINT, "")} or ${typed.slice(0, -1)}.`);
  const plain = withPoint(typed);
  const [, sign, whole, fraction = "", exponent = ""] = /^(?:\+|(-))?(\d*)(\.\d+)?(e[+-]?\d+)?$/i.exec(plain) ?? [];
  if (kind === "integer" && (!whole || fraction || exponent))
    throw Error(`${typed} is not a whole number. Write only digits, as in 12000.`);
  if ((!whole && !fraction) || (exponent && kind === "decimal") || !Number.isFinite(Number(plain)))
    throw Error(`Write the number as in 12000${POINT}50 or 12${OTHER}000${POINT}50.`);
  return `${sign ?? ""}${BigInt(whole!)}${fraction}${exponent}`;
}

/** Removes separators of thousands that stand in their places. A point anywhere else can only start the decimals. */
function withPoint(typed: string): string {
  const groups = String.raw`[1-9]\d{0,2}(?:[${OTHER}\s'’]\d{3})+|[1-9]\d?(?:[${OTHER}]\d\d)+[${OTHER}]\d{3}`;
  const isGrouped = new RegExp(String.raw`^[+-]?(?:${groups})(?:[${POINT}]\d+)?$`).test(typed);
  return (isGrouped ? typed.replace(new RegExp(String.raw`[${OTHER}\s'’]`, "g"), "") : typed).replace(POINT, ".");
}

function hasThreeDecimals({ kind }: Field, text: string): boolean {
  return (kind === "decimal" || kind === "number") && new RegExp(`^[+-]?[1-9]\\d{0,2}[${POINT}]\\d{3}$`).test(text);
}

/** How a typed number is read, if a person could expect otherwise. A thousand is 1,000 in one country, and 1.000 in another. */
export function reading(field: Field, text: string): string | undefined {
  const [typed, mark] = [text.trim(), POINT === "," ? "comma" : "point"];
  if (hasThreeDecimals(field, typed))
    return `The ${mark} starts the decimals. For ${typed.replace(POINT, "")}, leave it out.`;
  const hasOneGroup = isNumeric(field) && new RegExp(`^[+-]?[1-9]\\d{0,2}[${OTHER}]\\d{3}$`).test(typed);
  return hasOneGroup ? `This is read as ${withPoint(typed)}.` : undefined;
}

function secondsIn(typed: string): string {
  const seconds = isNumber(typed) ? typed : secondsOf(typed);
  if (seconds === undefined) throw Error(`${typed} is not a duration. Write 30s, 10m, 1h30m or 2d.`);
  return String(seconds);
}

function durationText(seconds: string): string {
  const all = Number(seconds);
  if (!Number.isInteger(all) || all < 0) return seconds;
  const counts = [all / 86_400, (all / 3600) % 24, (all / 60) % 60, all % 60].map(Math.floor);
  return counts.map((count, index) => (count ? `${count}${"dhms"[index]}` : "")).join("") || "0s";
}

/** The time on the browser's clock, without seconds if they are zero. */
function localText(time: Date): string | undefined {
  return new Date(time.getTime() - time.getTimezoneOffset() * 60_000).toJSON()?.replace(/(:00)?\.\d+Z$/, "");
}

function timestampIn(typed: string): string {
  const time = new Date(typed);
  if (!localText(time)?.startsWith(typed.slice(0, "2000-01-01T00:00".length)))
    throw Error("This time does not exist in your time zone, whose clocks skip it. Choose an earlier or a later one.");
  const minutes = -time.getTimezoneOffset();
  const offset = new Date(Math.abs(minutes) * 60_000).toJSON().slice(11, 16);
  return `${typed.padEnd("2000-01-01T00:00:00".length, ":00")}${minutes < 0 ? "-" : "+"}${offset}`;
}

/** Each rule has its keywords, the results of a comparison that satisfy it, and its words for numbers and for dates. */
const RULES: [Bound[], number[], string, string][] = [
  [["minimum", "formatMinimum", "minLength", "minItems"], [0, 1], "at least", "not before"],
  [["exclusiveMinimum", "formatExclusiveMinimum"], [1], "more than", "after"],
  [["maximum", "formatMaximum", "maxLength", "maxItems"], [-1, 0], "at most", "not after"],
  [["exclusiveMaximum", "formatExclusiveMaximum"], [-1], "less than", "before"],
];

/** The range of every 64-bit integer is not worth a hint, nor that a text must not be empty. */
const OBVIOUS = /922337203685477580[78]$|^at least 1 character$/;

function boundsOf(field: Field) {
  const { kind, schema } = field;
  const unit = kind === "text" ? "character" : kind === "list" ? "item" : kind === "seconds" ? "second" : "";
  if (schema.contentEncoding || (!unit && !isNumeric(field) && kind !== "date")) return [];
  return RULES.flatMap(([keywords, allowed, ofNumbers, ofDates]) => {
    const bound = keywords.map((keyword) => withoutExponent(String(schema[keyword] ?? ""))).find(Boolean);
    const words = [kind === "date" ? ofDates : ofNumbers, bound, unit && (bound === "1" ? unit : `${unit}s`)];
    return bound ? [{ bound, allowed, text: words.join(" ").trim() }] : [];
  });
}

/** Such as "at least 6, at most 120". */
export function boundsText(field: Field): string {
  return boundsOf(field)
    .flatMap(({ text }) => (OBVIOUS.test(text) ? [] : text))
    .join(", ");
}

/** Throws for the constraints that need no request. The cluster checks the others. */
export function checkConstraints(field: Field, value: Json): void {
  const size = String(field.kind === "text" ? [...String(value)].length : Array.isArray(value) ? value.length : value);
  for (const { bound, allowed, text } of boundsOf(field)) {
    const order =
      field.kind === "date"
        ? Math.sign(Date.parse(size) - Date.parse(bound))
        : isNumber(size) && isNumber(bound)
          ? compareNumber(size, bound)
          : NaN;
    if (!Number.isNaN(order) && !allowed.includes(order))
      throw Error(`Expected ${field.kind === "date" ? "a date " : ""}${text}.`);
  }
  const { pattern, format } = field.schema;
  if (format === "email" && !/[^\s@]@[^\s@]+\.[^\s@]/.test(String(value))) throw Error("Expected an email address.");
  if (field.kind === "text" && pattern && isMismatch(pattern, String(value)))
    throw Error(`Expected text that matches ${pattern}`);
}

/** The pattern is Python's. Where JavaScript would read it differently, the text passes. */
function isMismatch(pattern: string, text: string): boolean {
  if (/\\[wdsb]/i.test(pattern) && /\P{ASCII}/u.test(text)) return false;
  try {
    return !new RegExp(pattern, "u").test(text);
  } catch {
    return false;
  }
}
