/** Turns the filters of the list of runs into a search, and reads its pages. */

import { useEffect, useState } from "preact/hooks";
import { call, follow, NEWEST, type Order, Refusal, type Request } from "../../api/calls";
import { type Known, useCurrent } from "../../api/hooks";
import { idText } from "../../api/ids";
import { isTask, TASK_OPTIONS } from "../../api/specs";
import { valueOf } from "../../components/dialog";
import type { RunList, RunSummary, VariableType, WfSpec } from "../../contract";

export type Search = Request<"konik.v1.Overview/ListRuns">;

/** What the user has entered. An empty string does not filter. */
export interface Filters {
  workflow: string;
  state: string;
  version: string;
  where: string;
  stage: string;
  starter: string;
  /** Both are minutes in UTC, so that a link gives the same runs in every time zone. Both are included. */
  from: string;
  until: string;
  id: string;
  withChildren: boolean;
}

export const NO_FILTERS: Filters = {
  workflow: "",
  state: "",
  version: "",
  where: "",
  stage: "",
  starter: "",
  from: "",
  until: "",
  id: "",
  withChildren: false,
};

export const STATES: Record<string, Search> = {
  running: { status: "RUNNING" },
  delayed: { callState: "DELAYED" },
  "waiting for a limit": { callState: "LIMITED" },
  queued: { callState: "QUEUED" },
  "running a task": { callState: "RUNNING" },
  retrying: { callState: "RETRYING" },
  held: { heldOnly: true },
  paused: { status: "HALTED" },
  completed: { status: "COMPLETED" },
  failed: { status: "ERROR" },
  "business error, aborted or terminated": { status: "EXCEPTION" },
};

const PAGE_RUNS = 25;
const PAGE_CALLS_MAX = 20;
const RUNS_PER_CALL = 100;
const MINUTE_MS = 60_000;

const FORMS: Partial<Record<VariableType, [RegExp, string]>> = {
  INT: [/^[+-]?\d+$/, "a whole number"],
  DOUBLE: [/^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i, "a number"],
  BOOL: [/^(true|false)$/i, "true or false"],
};

/** The search for these filters, an error if one cannot be applied, or undefined while `spec` is needed but loading. */
export function searchFor(filters: Filters, spec: Known<WfSpec | undefined>): Search | Error | undefined {
  const { workflow, version, from, until, where } = filters;
  const [earliest, latest] = [from, until].map((time) => (time ? new Date(time) : undefined));
  if ([earliest, latest].some((time) => time && Number.isNaN(time.getTime()))) return Error("A date is not valid.");
  if (earliest && latest && earliest > latest) return Error("From is after Until, so no run can match.");
  if (filters.state && !Object.hasOwn(STATES, filters.state)) return Error(`No run has the state ${filters.state}.`);
  if (version && !/^\d+\.\d+$/.test(version)) return Error(`${version} is not a version, such as 0.1.`);
  if (!workflow && (where.trim() || filters.stage)) return Error("A filter by value or stage needs a workflow.");
  let byValue: Search | Error = {};
  if (where.trim()) {
    if (spec.answer?.id?.name !== workflow) return spec.trouble;
    byValue = valueFilter(spec.answer, where);
    if (byValue instanceof Error) return byValue;
  }
  const [wfSpecMajorVersion, wfSpecRevision] = version ? version.split(".").map(Number) : [];
  const byStage = filters.stage ? [{ path: "%stage", value: { str: filters.stage } }] : undefined;
  return {
    ...byValue,
    ...(byStage && { inputFilters: [...(byValue.inputFilters ?? []), ...byStage] }),
    ...STATES[filters.state],
    wfSpecName: workflow,
    wfSpecMajorVersion,
    wfSpecRevision,
    earliestStart: earliest?.toISOString(),
    latestStart: latest && new Date(latest.getTime() + MINUTE_MS - 1).toISOString(),
    startedBy: filters.starter.trim() || undefined,
    idPrefix: filters.id.trim(),
    rootsOnly: !workflow && !filters.withChildren,
  };
}

/** The names that `Where` accepts: the indexed fields of the input, and then the scalar variables. */
export function searchableNames(spec?: WfSpec): string[] {
  return [...new Set([...inputPaths(spec), ...scalarVariables(spec).keys()])];
}

function inputPaths(spec?: WfSpec): string[] {
  if (isTask(spec?.id?.name))
    return (spec?.threadSpecs?.[spec.entrypointThreadName ?? ""]?.variableDefs ?? [])
      .filter(({ varDef }) => varDef?.name !== TASK_OPTIONS && !varDef?.typeDef?.masked)
      .filter(({ varDef }) => !varDef?.typeDef?.primitiveType?.startsWith("JSON"))
      .map(({ varDef }) => varDef!.name!);
  return (spec?.inputIndex?.fields ?? []).map((field) => field.path!);
}

function scalarVariables(spec?: WfSpec): Map<string, VariableType> {
  const thread = spec?.threadSpecs?.[spec.entrypointThreadName ?? ""];
  const found = new Map<string, VariableType>();
  for (const { varDef } of thread?.variableDefs ?? []) {
    const [name, type] = [varDef?.name, varDef?.typeDef?.primitiveType];
    // A hyphen cannot be in a Python name, so it marks the compiler's own variables.
    const isHidden = name === TASK_OPTIONS || varDef?.typeDef?.masked || (spec?.module && name?.includes("-"));
    if (name && type && !type.startsWith("JSON") && !isHidden) found.set(name, type);
  }
  return found;
}

function valueFilter(spec: WfSpec, where: string): Search | Error {
  const names = searchableNames(spec);
  const [, name = "", value = ""] = /^\s*([^=]*?)\s*==?\s*(.*?)\s*$/.exec(where) ?? [];
  if (!name || !value) return Error(`Where needs a name and a value, such as ${names[0] ?? "customer"}=…`);
  const type = inputPaths(spec).includes(name) ? undefined : scalarVariables(spec).get(name);
  if (type) {
    const [form, expected] = FORMS[type] ?? [];
    if (form && !form.test(value)) return Error(`${name} is ${expected}, and ${value} is not.`);
    return {
      variableFilters: [{ varName: name, value: valueOf(type, type === "BOOL" ? value.toLowerCase() : value) }],
    };
  }
  // The value of a sealed parameter must not be sent.
  if (isTask(spec.id?.name) && !name.includes(".") && !names.includes(name))
    return Error(
      `Jobs cannot be found by ${name}. Use ${[...names, "parameter.key for a value inside JSON"].join(", ")}.`,
    );
  // The cluster explains why an input cannot be searched.
  if (spec.module || isTask(spec.id?.name)) return { inputFilters: [{ path: name, value: { str: value } }] };
  return Error(`Runs of ${spec.id?.name} cannot be found by ${name}. Its variables: ${names.join(", ") || "none"}.`);
}

/** A search by an id's prefix is ordered by id. All others start with the newest run. */
export function orderOf(search: Search): Order {
  return search.idPrefix && !search.inputFilters ? {} : NEWEST;
}

/** One page of the search, kept current: by a stream if `isFollowed`, and otherwise by loading it again. */
export function useRunPage(search: Search | undefined, bookmark: string | undefined, isFollowed: boolean) {
  const request = search && { ...search, limit: PAGE_RUNS, bookmark };
  const asked = JSON.stringify(request);
  const [first, tell] = useState<Known<RunList> & { asked?: string }>({});
  useEffect(() => {
    if (!request || !isFollowed) return;
    const failed = (trouble: Error) => tell((before) => ({ ...(before.asked === asked && before), asked, trouble }));
    return follow("konik.v1.Overview/ListRuns", request, (answer) => tell({ asked, answer }), failed, orderOf(request));
  }, [asked]);
  const pushed = first.asked === asked ? first : {};
  const page = useCurrent(async () => {
    if (!request) return undefined;
    const start = isFollowed ? pushed.answer : await call("konik.v1.Overview/ListRuns", request, orderOf(request));
    return start && { asked, runs: await filled(request, start) };
  }, [asked, pushed.answer]);
  const trouble = pushed.trouble ?? page.trouble;
  const isRefused = trouble instanceof Refusal && trouble.code !== "unavailable";
  return { answer: page.answer?.asked === asked && !isRefused ? page.answer?.runs : undefined, trouble };
}

/** The cluster ends a page early if it has skipped many runs, so this continues until the page is full. */
async function filled(request: Search, start: RunList): Promise<RunList> {
  let { results = [], bookmark } = start;
  for (let calls = 1; bookmark && results.length < PAGE_RUNS && calls < PAGE_CALLS_MAX; calls++) {
    const rest = { ...request, bookmark, limit: PAGE_RUNS - results.length };
    const next = await call("konik.v1.Overview/ListRuns", rest, orderOf(request));
    [results, bookmark] = [[...results, ...(next.results ?? [])], next.bookmark];
  }
  return { results: [...new Map(results.map((run) => [idText(run.id), run])).values()], bookmark };
}

/** All runs that match, page by page. A search by the state of calls, or for held runs, can repeat a run. */
export async function* everyRun(search: Search): AsyncGenerator<RunSummary[]> {
  let page: RunList = {};
  do {
    const request = { ...search, limit: RUNS_PER_CALL, bookmark: page.bookmark };
    page = await call("konik.v1.Overview/ListRuns", request, orderOf(search));
    yield page.results ?? [];
  } while (page.bookmark);
}
