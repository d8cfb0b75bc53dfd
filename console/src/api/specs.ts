/** Workflows, and the tasks that can start by themselves. Such a task has the WfSpec `task:NAME`. */

import type { WfSpec, WfSpecIdList } from "../contract";
import { call, everyPage } from "./calls";
import { type Known, useCurrent } from "./hooks";

export const TASK_PREFIX = "task:";

/** The webhook whose deliveries an incident has in place of runs, if any. */
export function webhookOf(wfSpecName = ""): string | undefined {
  return /^webhook:(.+)/.exec(wfSpecName)?.[1];
}

/** The event whose late arrivals an incident has in place of runs, if any. */
export function lateEventOf(wfSpecName = ""): string | undefined {
  return /^event:(.+)/.exec(wfSpecName)?.[1];
}

/** The variable with the options of one start of a task. */
export const TASK_OPTIONS = "%options";

export function isTask(name = ""): boolean {
  return name.startsWith(TASK_PREFIX);
}

/** Whether it is a `@workflow` function. Only the runs of those can be retraced, and so be repaired. */
export function hasCode(spec: WfSpec): boolean {
  return !!spec.module && !isTask(spec.id?.name);
}

/** The versions with this name, or else all. Those of tasks come last, and only a search for their prefix finds them. */
export function useStartable(name?: string): Known<WfSpecIdList> {
  return useCurrent(async () => {
    if (name) return everyPage("littlehorse.LittleHorse/SearchWfSpec", { name });
    const search = (prefix?: string) => everyPage("littlehorse.LittleHorse/SearchWfSpec", { prefix });
    const [workflows, tasks] = await Promise.all([search(), search(TASK_PREFIX).catch((): WfSpecIdList => ({}))]);
    return { results: [...(workflows.results ?? []), ...(tasks.results ?? [])] };
  }, [name]);
}

/** Why the console cannot enter a task's inputs. The cluster would keep a `Stored` or `Sealed` one as plain text. */
export async function obstacleToInputs(name = ""): Promise<string | undefined> {
  if (!isTask(name)) return undefined;
  const { revisions } = await call("littlehorse.LittleHorse/GetTaskDef", { name: name.slice(TASK_PREFIX.length) });
  const { parameters, classes } = JSON.parse(revisions?.at(-1)?.signature ?? "{}");
  if (!/\["opaque","(Stored|Sealed)/.test(JSON.stringify([parameters, classes]))) return undefined;
  return `The console cannot make the Stored or Sealed values of ${name}. Use the command line or the SDK.`;
}

/** Throws instead of sending what `obstacleToInputs` refuses. */
export async function requirePlainInputs(name?: string): Promise<void> {
  const obstacle = await obstacleToInputs(name);
  if (obstacle) throw Error(obstacle);
}
