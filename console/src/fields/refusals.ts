/** Puts the cluster's refusal of a value into words for the person who has entered it. */

import { Refusal } from "../api/calls";
import type { WrongField } from "../contract";

const NOT_ACCEPTED =
  "This cannot be checked or accepted right now. Everything that you have entered is still here. Send it again in a moment.";

export function sentenceOf(text: string): string {
  return text.replace(/^./, (first) => first.toUpperCase()).replace(/(?<![.!?:])$/, ".");
}

export function messageOf({ expected, reason }: WrongField): string {
  return sentenceOf(reason ?? `expected ${expected}`);
}

/** The cluster's own message is for an operator: it names the missing worker, for example. */
export function notAccepted({ message }: Refusal): Error {
  return Error(NOT_ACCEPTED, { cause: message && sentenceOf(message) });
}

/** The paths of a refused event start inside its content, which the editor has as the variable `content`. */
export function rethrowForContent(error: unknown): never {
  if (error instanceof Refusal) for (const wrong of error.fields) wrong.path = `/content${wrong.path ?? ""}`;
  throw error;
}
