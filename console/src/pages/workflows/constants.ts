/** Compares the constants of two versions. The compiler lists and masks them, in `constant_listing.py`. */

import type { SourceText, WfSpec } from "../../contract";
import { MASK } from "../../fields/documents";

/** A line of an earlier release has no place. */
const LINE = /^((.*?) = .*?)(?: {2}# ([^#]+):\d+)?$/;

/** The compiler adds functions and constants of its own to a workflow. Only their files have a folder. */
const HELPERS_FOLDER = "konik/";

/** A patch leaves the compiler's own functions out. */
export function isHelper({ file = "" }: SourceText): boolean {
  return file.startsWith(HELPERS_FOLDER);
}

export function listsConstants(source: SourceText): boolean {
  return source.name === "constants" && !source.file;
}

/** The lines of a patch. A constant whose line has only moved is left out. */
export function changedConstants(before: WfSpec, after: WfSpec): string[] {
  const [old, now] = [constantsOf(before, "-"), constantsOf(after, "+")];
  const all = [...old.values(), ...now.values()];
  // One version may list in plain text what the other one masks.
  const masked = new Set(all.filter((each) => each.isMasked).map((each) => each.name));
  return all
    .filter(({ assignment }) => !(old.has(assignment) && now.has(assignment)))
    .filter(({ name, isMasked }) => isMasked || !masked.has(name))
    .sort((one, other) => one.name.localeCompare(other.name))
    .map((each) => each.line);
}

function constantsOf(spec: WfSpec, sign: string) {
  const lines = spec.sources?.find(listsConstants)?.text?.split("\n") ?? [];
  const own = lines.filter((line) => !LINE.exec(line)?.[3]?.startsWith(HELPERS_FOLDER));
  return new Map(
    own.map((line) => {
      const [, assignment = line, name = line] = LINE.exec(line) ?? [];
      return [assignment, { assignment, name, isMasked: assignment.includes(MASK), line: sign + line }];
    }),
  );
}
