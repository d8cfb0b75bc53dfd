/** The values of variables, inputs and results. */

import type { VariableValue } from "../contract";
import { documentOf, isObject, type Json, jsonText } from "../fields/documents";
import { download } from "./export";

const LINE_LENGTH = 48;
/** A browser needs seconds to parse and lay out a value of several megabytes. */
const WHOLE_LENGTH_MAX = 500_000;
const EXCERPT_LENGTH = 2_000;

/** A value as JSON for a reader, whose numbers keep their digits. To send a value again, use `documentOf`. */
export function plain(value?: VariableValue): Json {
  if (value?.struct) {
    const fields = Object.entries(value.struct.struct?.fields ?? {});
    return Object.fromEntries(fields.map(([name, field]) => [name, field.masked ? "masked" : plain(field.value)]));
  }
  if (value?.array) return (value.array.items ?? []).map(plain);
  if (value?.map)
    return Object.fromEntries((value.map.entries ?? []).map((entry) => [text(plain(entry.key)), plain(entry.value)]));
  return withoutFinalMarks(documentOf(value));
}

/** The key `$final` only tells a record's receiver to restore the fields. The SDK writes true, and a run "run". */
function withoutFinalMarks(value: Json): Json {
  if (Array.isArray(value)) return value.map(withoutFinalMarks);
  if (!isObject(value)) return value;
  const kept = Object.entries(value).filter(([key, item]) => !(key === "$final" && (item === true || item === "run")));
  return Object.fromEntries(kept.map(([key, item]) => [key, withoutFinalMarks(item)]));
}

export function text(value: unknown): string {
  return typeof value === "string" ? value : (jsonText(value as Json) ?? "–");
}

/** The kind of a `Stored` or `Sealed` value. Its envelope has a path or ciphertext, which tells a reader nothing. */
export function envelopeOf(value: unknown): string | undefined {
  const [only, ...others] = typeof value === "object" ? Object.entries(value ?? {}) : [];
  if (!only || others.length > 0 || typeof only[1] !== "string") return undefined;
  return /^\$(stored|sealed|stored\+sealed)$/.exec(only[0])?.[1];
}

function isScalar(value: Json): boolean {
  return !Array.isArray(value) && !isObject(value);
}

/** JSON in which each list or object that fits stays on one line. */
function formatted(value: Json, indent = ""): string {
  if (isScalar(value)) return jsonText(value);
  if (envelopeOf(value)) return `<${envelopeOf(value)}>`;
  const [open, close] = Array.isArray(value) ? "[]" : "{}";
  const inner = `${indent}  `;
  const items = Object.entries(value as Record<string, Json>).map(
    ([key, item]) => `${open === "{" ? `${JSON.stringify(key)}: ` : ""}${formatted(item, inner)}`,
  );
  const line = `${open}${items.join(", ")}${close}`;
  const isFlatList = Array.isArray(value) && value.every(isScalar);
  if (isFlatList || (line.length <= LINE_LENGTH && !line.includes("\n"))) return line;
  return `${open}\n${items.map((item) => inner + item).join(",\n")}\n${indent}${close}`;
}

function Excerpt({ whole, name }: { whole: string; name: string }) {
  return (
    <>
      <pre tabIndex={0}>{whole.slice(0, EXCERPT_LENGTH)}…</pre>
      <button type="button" onClick={() => download(new Blob([whole]), name)}>
        Download all {whole.length.toLocaleString("en")} characters
      </button>
    </>
  );
}

export function Value({ of, masked }: { of?: VariableValue; masked?: boolean }) {
  if (masked) return <span class="masked">masked</span>;
  if (of?.omittedBytes !== undefined)
    return (
      <span class="faint">
        too large to show here; <code>konik show --output json</code> prints it
      </span>
    );
  const json = of?.jsonObj ?? of?.jsonArr;
  const whole = json ?? of?.str ?? of?.bytes ?? "";
  if (whole.length > WHOLE_LENGTH_MAX) return <Excerpt whole={whole} name={json ? "value.json" : "value.txt"} />;
  const value = plain(of);
  if (value === null) return <span class="faint">none</span>;
  if (envelopeOf(value)) return <span class="masked">{envelopeOf(value)}</span>;
  const shown = typeof value === "string" ? value : formatted(value);
  const isLong = shown.includes("\n") || shown.length > LINE_LENGTH;
  return isLong ? <pre tabIndex={0}>{shown}</pre> : <code>{shown}</code>;
}
