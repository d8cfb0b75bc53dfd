/** Splits a program node into its decisions, its `undo` calls, and the code between them. See docs/reference/programs.md. */

import type { Node } from "../contract";

type Statement = [string, ...unknown[]];

export type Part =
  | { type: "code"; places: string[]; next?: Part }
  | { type: "undo"; place: string; key: string; next?: Part }
  | { type: "fork"; place: string; isOwn: boolean; branch?: Part; next?: Part }
  | { type: "exit"; edge: number };

/** The first part of the program. A part without `next` raises an exception. */
export function partsOf(node: Node, reasons: Set<string>): Part | undefined {
  const places = node.places ?? [];
  const placesIn = (code: unknown): string[] =>
    !Array.isArray(code)
      ? []
      : code[0] === "at" && code.length === 2
        ? [places[code[1]] ?? ""]
        : code.flatMap(placesIn);

  const split = (block: Statement[], place: string): Part | undefined => {
    const seen: string[] = [];
    const after = (next?: Part): Part | undefined => (seen.length ? { type: "code", places: seen, next } : next);
    for (const [index, statement] of block.entries()) {
      const [operation] = statement;
      const rest = () => split(block.slice(index + 1), place);
      if (operation === "exit") return after({ type: "exit", edge: statement[1] as number });
      const branch = operation === "if" ? statement[2] : operation === "advance" ? statement[3] : undefined;
      if (hasExit(branch)) {
        const isOwn = !isBookkeeping(statement, reasons);
        return after({ type: "fork", place, isOwn, branch: split(branch as Statement[], place), next: rest() });
      }
      const key = compensationKey(statement);
      if (key !== undefined) return after({ type: "undo", place, key, next: rest() });
      if (operation === "at") [place = ""] = placesIn(statement);
      else if (!isBookkeeping(statement, reasons)) seen.push(place, ...placesIn(statement));
    }
    return { type: "code", places: seen };
  };
  return split(parsed(node), places[0] ?? "");
}

/** The cluster has validated the program. One that this console cannot read is drawn as a single box. */
function parsed(node: Node): Statement[] {
  try {
    return JSON.parse(node.nop!.program!) as Statement[];
  } catch {
    return [["do"], ...(node.outgoingEdges ?? []).map((_, edge): Statement => ["if", true, [["exit", edge]], []])];
  }
}

function hasExit(block: unknown): boolean {
  return (
    Array.isArray(block) &&
    block.some(([operation, ...rest]: Statement) => operation === "exit" || (operation === "if" && hasExit(rest[1])))
  );
}

/** The variables in which a thread notes why it enters a `finally` block. A failure is noted as -1. */
export function reasonsIn(nodes: Node[]): Set<string> {
  const pattern = /\["caught"\]\],\["assign",\["var","(%[^"]*)"\],-1\]/;
  return new Set(nodes.flatMap((node) => pattern.exec(node.nop?.program ?? "")?.[1] ?? []));
}

/** Whether the compiler has added the statement, for `except`, `finally` or `undo`. Its place is that of another. */
function isBookkeeping(statement: Statement, reasons: Set<string>): boolean {
  const text = JSON.stringify(statement);
  const reason = /^\["(?:assign",|if",\["compare","==",)\["var","([^"]*)"\],-?\d+\]/.exec(text)?.[1];
  return reasons.has(reason ?? "") || /^\["(assign|do)",(\["method",)?\["var","%undo-|\["caught"\]\]$/.test(text);
}

/** The key of the compensation that the statement pushes onto its thread's stack. */
function compensationKey(statement: Statement): string | undefined {
  if (statement[0] !== "do") return undefined;
  return /^\["method",\["var","%undo-[^"]*"\],"append",\[\["tuple","([^"]*)"/.exec(JSON.stringify(statement[1]))?.[1];
}
