/** Compares the steps and variables of two versions of a workflow. */

import type { Node, WfSpec } from "../../contract";
import { isObject, type Json, jsonText, parseJson } from "../../fields/documents";
import { described, expression, isGenerated, variableName } from "../../graph/labels";
import { statementsOf } from "../../graph/source";

const STEP_WEIGHT = 10_000;
const SOURCES = ["variableName", "literalValue", "nodeOutput", "expression", "formatString", "structBuilder"];

/** Fields that hold generated names or line numbers. They change whenever a step is inserted. */
const UNSTABLE = new Set([
  "places",
  "sinkNodeName",
  "onlyIf",
  "threadSpecName",
  "handlerSpecName",
  "branches",
  "childWfRunSourceNode",
  "lhsName",
]);

/** A variable or a node. */
interface Part {
  name: string;
  thread?: string;
  node?: string;
  place?: string;
  isCode?: boolean;
  /** Whether it is a node that has no counterpart in the source. */
  isHidden?: boolean;
  /** Whether it is a variable whose default must not be shown. */
  isMasked?: boolean;
  source?: string[];
  holds: unknown;
}

export interface Difference {
  change: "new" | "gone" | "changed";
  part: Part;
  details: string[];
}

export function changesBetween(before: WfSpec, after: WfSpec): Difference[] {
  return [...compared(variablesOf(before), variablesOf(after)), ...compared(nodesOf(before), nodesOf(after))];
}

/** The changes outside the graph: of the workflow's options, and of the defaults and members of its classes. */
export function changedSettings(before: WfSpec, after: WfSpec): Difference[] {
  return compared(settingsOf(before), settingsOf(after));
}

function classesOf(spec: WfSpec): Record<string, { members?: object; fields?: { name: string }[] }> {
  try {
    return (parseJson(spec.module ?? "") as { classes?: {} }).classes ?? {};
  } catch {
    return {}; // A workflow from the builder has no module.
  }
}

function settingsOf(spec: WfSpec): Part[] {
  return [
    { name: "options", holds: spec.retentionPolicy },
    ...Object.entries(classesOf(spec))
      .toSorted(([one], [other]) => one.localeCompare(other))
      .map(([id, { members, fields = [] }]) => ({
        name: `class ${id}`,
        isHidden: true,
        holds: { ...members, ...Object.fromEntries(fields.map(({ name, ...rest }) => [name, rest])) },
      })),
  ];
}

/** The nodes that both versions have, each with its names before and after. */
export function commonNodes(
  before: WfSpec,
  after: WfSpec,
): [Pick<Part, "thread" | "node">, Pick<Part, "thread" | "node">][] {
  return aligned(nodesOf(before), nodesOf(after)).flatMap(([was, is]) => (was && is ? [[was, is]] : []));
}

function variablesOf(spec: WfSpec): Part[] {
  const threads = Object.entries(spec.threadSpecs ?? {}).toSorted(([one], [other]) => one.localeCompare(other));
  return threads
    .flatMap(([, thread]) => thread.variableDefs ?? [])
    .filter((each) => !isGenerated(each.varDef?.name ?? ""))
    .map((each) => ({
      name: `variable ${variableName(each.varDef?.name ?? "", spec)}`,
      isMasked: each.varDef?.typeDef?.masked,
      holds: { ...each, varDef: { ...each.varDef, name: undefined } },
    }));
}

/** The nodes that the author has written, in order. The compiler numbers nodes across threads, and the builder within each. */
function nodesOf(spec: WfSpec): Part[] {
  const all = Object.entries(spec.threadSpecs ?? {}).flatMap(([thread, { nodes = {} }]) =>
    Object.entries(nodes)
      .filter(([, node]) => !node.entrypoint && !(spec.module && (node.exit ?? node.waitForChildWf)))
      .map(([name, node]) => partOf(thread, name, node)),
  );
  return all.sort(
    (one, other) =>
      (spec.module ? 0 : one.thread!.localeCompare(other.thread!)) ||
      one.node!.localeCompare(other.node!, "en", { numeric: true }),
  );
}

function partOf(thread: string, name: string, node: Node): Part {
  const { nop, ...rest } = node;
  const source = statementsOf(node);
  const fields = nop?.program ? { source, program: nop.program } : rest;
  return {
    name: described(node),
    thread,
    node: name,
    place: node.places?.[0],
    isCode: !!nop,
    isHidden: !!nop && source.length === 0,
    source,
    holds: JSON.parse(JSON.stringify(readable(fields), (key, value) => (UNSTABLE.has(key) ? undefined : value))),
  };
}

/** With values as one would write them in place of how they are computed. */
function readable(of: unknown): unknown {
  if (!isTree(of)) return of;
  if (SOURCES.some((source) => source in of)) return expression(of);
  if (Array.isArray(of)) return of.map(readable);
  return Object.fromEntries(Object.entries(of).map(([key, value]) => [key, readable(value)]));
}

/** What one list has and the other has not, and what is in both but not the same: in the order of the lists. */
function compared(before: Part[], after: Part[]): Difference[] {
  return aligned(before, after).flatMap(([was, is]): Difference[] => {
    if (!was || !is) {
      const part = (was ?? is)!;
      return part.isHidden ? [] : [{ change: is ? "new" : "gone", part, details: part.source ?? [] }];
    }
    const isMasked = was.isMasked || is.isMasked;
    const all = leaves(was.holds, is.holds).map((detail) =>
      isMasked && detail.startsWith("varDef.defaultValue") ? "its masked default has changed" : detail,
    );
    const hasOtherSource = all.some((detail) => detail.startsWith("source"));
    const details = all.filter((detail) => !(hasOtherSource && /program: /.test(detail)));
    return details.length > 0 ? [{ change: "changed", part: is, details }] : [];
  });
}

/** All parts of both lists in order, each with its counterpart if it has one. */
function aligned(before: Part[], after: Part[]): [Part | undefined, Part | undefined][] {
  const common = lengths(before, after);
  const pairs: [Part | undefined, Part | undefined][] = [];
  let [old, now] = [0, 0];
  while (old < before.length || now < after.length) {
    const [was, is] = [before[old], after[now]];
    if (was && is && was.name === is.name && common[old]![now] === common[old + 1]![now + 1]! + weight(is))
      pairs.push([before[old++], after[now++]]);
    else if (is && (!was || common[old]![now + 1]! >= common[old + 1]![now]!)) pairs.push([undefined, after[now++]]);
    else pairs.push([before[old++], undefined]);
  }
  return pairs;
}

/** All programs have the same name, so pairing two of them must never cost the pairing of a named step. */
function weight(part: Part): number {
  return part.isCode ? 1 : STEP_WEIGHT;
}

/** The weight of the parts that two lists have in common, from each pair of positions on. */
function lengths(before: Part[], after: Part[]): number[][] {
  const table = Array.from({ length: before.length + 1 }, () => new Array<number>(after.length + 1).fill(0));
  for (let old = before.length - 1; old >= 0; old--)
    for (let now = after.length - 1; now >= 0; now--)
      table[old]![now] = Math.max(
        before[old]!.name === after[now]!.name ? table[old + 1]![now + 1]! + weight(after[now]!) : 0,
        table[old + 1]![now]!,
        table[old]![now + 1]!,
      );
  return table;
}

/** `timeoutSeconds: 60 → 30` for each place where they differ. */
function leaves(was: unknown, is: unknown, path = ""): string[] {
  if (jsonText(was as Json) === jsonText(is as Json)) return [];
  const [old, now] = [was ?? {}, is ?? {}];
  if (isTree(old) && isTree(now)) {
    const keys = [...new Set([...Object.keys(old), ...Object.keys(now)])];
    return keys.flatMap((key) => leaves(old[key], now[key], path ? `${path}.${key}` : key));
  }
  if (path.endsWith("program")) return [`${path}: computes something else`];
  return [`${path}: ${short(was)} → ${short(is)}`];
}

function isTree(of: unknown): of is Record<string, unknown> {
  return isObject(of) || Array.isArray(of);
}

function short(of: unknown): string {
  const text = of === undefined ? "nothing" : typeof of === "string" ? of : jsonText(of as Json);
  return text.length > 60 ? `${text.slice(0, 59)}…` : text;
}
