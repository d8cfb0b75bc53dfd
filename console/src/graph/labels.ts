/** What nodes, expressions and variables are called on pages. Generated names never appear. */

import { words } from "../components/time";
import { plain, text } from "../components/values";
import type { Failure, FailureHandlerDef, LHPath, Node, VariableAssignment, WfSpec } from "../contract";

/** LittleHorse's SDKs and Konik's compiler name a node by its number, a label and its type. */
const NODE_NAME = /^\d+-(.+)-([A-Z_]+)$/;

const NODE_TYPES = /-(ENTRYPOINT|EXIT|NOP|SLEEP|ACQUIRE|\w*TASK|\w+_(EVENT|THREADS?|CONDITION|WF))$/;

/** The helper variables of WfSpecs that Konik's first releases compiled. */
const SCRATCH = /^(caught-by(-.*)?|list-\d+-.+|(found|kept|choice|finally|undo-armed|.+-(next|end|left))-\d+)$/;

const SIGNS: Record<string, string> = {
  LESS_THAN: "<",
  GREATER_THAN: ">",
  LESS_THAN_EQ: "<=",
  GREATER_THAN_EQ: ">=",
  EQUALS: "==",
  NOT_EQUALS: "!=",
  IN: "in",
  NOT_IN: "not in",
  ADD: "+",
  EXTEND: "+",
  SUBTRACT: "-",
  MULTIPLY: "*",
  DIVIDE: "/",
  AND: "and",
  OR: "or",
};

export function expression(of?: VariableAssignment): string {
  return of ? `${source(of)}${(of.jsonPath ?? "").replace(/^\$/, "")}${path(of.lhPath)}` : "";
}

function source(of: VariableAssignment): string {
  if (of.variableName !== undefined) return isGenerated(of.variableName) ? "…" : of.variableName;
  if (of.literalValue) return literal(plain(of.literalValue));
  if (of.nodeOutput) return `${titled(of.nodeOutput.nodeName!)}(…)`;
  if (of.sizeOf) return `len(${expression(of.sizeOf.operand)})`;
  if (of.formatString)
    return `${expression(of.formatString.format)}.format(${(of.formatString.args ?? []).map(expression).join(", ")})`;
  if (of.expression) {
    const { lhs, rhs, comparator, mutationType } = of.expression;
    const sign = comparator ?? mutationType ?? "LESS_THAN";
    return `(${expression(lhs)} ${SIGNS[sign] ?? sign} ${expression(rhs)})`;
  }
  if (of.structBuilder) return `${of.structBuilder.structDefId?.name}(…)`;
  return "…";
}

function literal(value: unknown): string {
  return typeof value === "string" ? JSON.stringify(value) : text(value);
}

function path(of?: LHPath): string {
  const parts = (of?.path ?? []).map((each) =>
    each.key !== undefined ? `.${each.key}` : `[${each.index ?? expression(each.dynamic)}]`,
  );
  return parts.join("");
}

/** An expression without its outer parentheses. */
export function condition(of?: VariableAssignment): string {
  if (of?.expression?.lhs?.variableName?.startsWith("caught-by")) return "after the handler";
  return of?.expression ? expression(of).replace(/^\((.*)\)$/s, "$1") : expression(of);
}

export function isGenerated(variable: string): boolean {
  return variable.startsWith("%") || NODE_TYPES.test(variable) || SCRATCH.test(variable);
}

/** The compiler appends a number to a name that several branches use. */
export function variableName(name: string, spec: WfSpec): string {
  return spec.module ? name.replace(/-\d+$/, "") : name;
}

/** A thread of the builder has its author's name. Konik's first releases compiled branches to numbered threads. */
export function threadTitle(name: string): string {
  return /^(parallel-\d+|interrupt-.+-handler)$/.test(name) ? "branch" : `thread ${name}`;
}

/** The heading of a failure handler of LittleHorse's builder. */
export function caught(handler: FailureHandlerDef): string {
  const type = handler.anyFailureOfType?.replace("FAILURE_TYPE_", "").toLowerCase();
  return `except ${handler.specificFailure ?? `any ${type ?? "failure"}`}`;
}

/** What a step is called on pages, such as `charge`. Without the node, it is derived from the node's name. */
export function titled(name: string, node?: Node): string {
  if (node) return what(node).name || what(node).kind;
  const [, label = name, type = ""] = NODE_NAME.exec(name) ?? [];
  return { NOP: "code", ENTRYPOINT: "start", EXIT: label === "restart" ? label : "end" }[type] ?? label;
}

/** The name by which a workflow catches the failure. Timeouts have internal classes, which its author never writes. */
export function className(failure: Failure): string {
  const name = failure.classes?.[0] ?? failure.failureName ?? "";
  return name === "NotInTime" || name === "DeadlineReached" ? "TimeoutError" : name;
}

/** A message of the cluster, with the title of each node in place of its name. */
export function withoutNodeNames(message: string): string {
  return message.replace(/\b\d+-[\w.-]+-[A-Z][A-Z_]+\b/g, (name) => (NODE_TYPES.test(name) ? titled(name) : name));
}

export type Kind =
  | "task"
  | "undo"
  | "event"
  | "form"
  | "sleep"
  | "wait"
  | "workflow"
  | "publish"
  | "send"
  | "parallel"
  | "thread"
  | "code"
  | "start"
  | "end"
  | "restart"
  | "fail";

/** What a node does, and to what. */
export function what(node: Node): { kind: Kind; name: string } {
  if (node.task) {
    const name = node.task.taskDefId?.name ?? expression(node.task.dynamicTask);
    return { kind: node.compensates ? "undo" : "task", name };
  }
  if (node.externalEvent) return { kind: "event", name: node.externalEvent.externalEventDefId?.name ?? "" };
  if (node.userTask) return { kind: "form", name: node.userTask.userTaskDefName ?? "" };
  if (node.sleep) return { kind: "sleep", name: sleepLength(node) };
  if (node.startThread) return { kind: "thread", name: threadTitle(node.startThread.threadSpecName ?? "") };
  if (node.startMultipleThreads) {
    const { group, iterable } = node.startMultipleThreads;
    if (!group) return { kind: "thread", name: `a thread for each of ${expression(iterable)}` };
    if (group.isTaskGroup) return { kind: "parallel", name: group.branches ? "create tasks" : "task group" };
    if (group.counts) return { kind: "parallel", name: "first of all items" };
    if (!group.branches) return { kind: "parallel", name: "for each item, in parallel" };
    const count = group.branches.length;
    const branches = `${count} ${group.first ? "" : "parallel "}${count === 1 ? "branch" : "branches"}`;
    return { kind: "parallel", name: group.first ? `first of ${branches}` : branches };
  }
  if (node.waitForThreads) return { kind: "wait", name: "for threads" };
  if (node.waitForCondition) {
    const until = node.waitForCondition.condition;
    const written = /wait_until\(lambda: (.*?)(, timeout=.*)?\)$/.exec(node.source ?? "")?.[1];
    const test = until?.program ? written : condition(until);
    return { kind: "wait", name: test ? `until ${test}` : "for a condition" };
  }
  if (node.acquire) {
    const names = new Set(node.acquire.permits?.map((each) => each.limit));
    return { kind: "wait", name: `for the limit ${[...names].join(" and ")}` };
  }
  if (node.runChildWf)
    return { kind: "workflow", name: node.runChildWf.wfSpecName ?? expression(node.runChildWf.wfSpecVar) };
  if (node.waitForChildWf) return { kind: "wait", name: "for a child workflow" };
  if (node.throwEvent) return { kind: "publish", name: node.throwEvent.eventDefId?.name ?? "" };
  if (node.sendEvent) return { kind: "send", name: node.sendEvent.externalEventDefId?.name ?? "" };
  if (node.exit?.restart) return { kind: "restart", name: "" };
  if (node.exit) return { kind: node.exit.failureDef ? "fail" : "end", name: node.exit.failureDef?.failureName ?? "" };
  return { kind: node.entrypoint ? "start" : "code", name: "" };
}

/** Empty if a program computes it. */
function sleepLength(node: Node): string {
  const { rawSeconds, timestamp, isoDate } = node.sleep!;
  const end = timestamp ?? isoDate;
  if (rawSeconds?.literalValue) return words(Number(plain(rawSeconds.literalValue)) * 1000);
  if (end) return end.program ? "" : `until ${expression(end)}`;
  return rawSeconds?.program ? "" : `${expression(rawSeconds)} seconds`;
}

/** A step in words: "task charge", "sleep 30 days". */
export function phrase(kind: Kind, name: string): string {
  return kind === "parallel" ? name : `${kind === "thread" ? "start" : kind} ${name}`.trim();
}

export function described(node: Node): string {
  const { kind, name } = what(node);
  return phrase(kind, name);
}
