/** A sample value of a type, for the user to edit. It has only the required parts. */

import { LosslessNumber } from "lossless-json";
import { type Json, own } from "./documents";
import type { Field } from "./schema";

const BY_FORMAT: Record<string, string> = {
  decimal: "1.00",
  date: "2030-12-31",
  time: "18:00:00",
  "date-time": "2030-12-31T18:00:00Z",
  duration: "PT1H",
  uuid: "00000000-0000-0000-0000-000000000000",
  email: "name@example.com",
};

// A type can contain itself.
const DEPTH_MAX = 6;
const PARTS_MAX = 300;

export function exampleOf(whole: Field): Json {
  let left = PARTS_MAX;
  const sample = (field: Field, depth: number): Json => {
    const { schema } = field;
    const inner = (part: Field) => sample(part, depth + 1);
    if (left-- <= 0 || field.isNullable) return null;
    switch (field.kind) {
      case "record":
        return Object.fromEntries(field.parts().flatMap((x) => (x.isRequired ? [[x.name, inner(x.field)]] : [])));
      case "tuple":
        return field.parts().map((part) => inner(part.field));
      case "list":
        return depth < DEPTH_MAX ? [inner(field.item())] : [];
      case "union":
        return field.members().slice(0, 1).map(inner)[0] ?? null;
      case "constant":
        return schema.const ?? null;
      case "choice":
        return schema.enum?.[0] ?? false;
      case "integer":
      case "number":
      case "seconds":
        return schema.minimum ?? new LosslessNumber("1");
      case "map":
      case "envelope":
      case "json":
        return schema.type === "array" ? [] : {};
      default:
        return schema.examples?.[0] ?? own(BY_FORMAT, schema.format ?? "") ?? "text";
    }
  };
  return sample(whole, 0);
}
