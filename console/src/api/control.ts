/** The actions on a run. */

import { hasFailed } from "../components/status";
import type { WfRun, WfRunId } from "../contract";
import { call } from "./calls";

export type Control = (id: WfRunId, reason?: string) => Promise<unknown>;

export const abort: Control = (wfRunId, reason) => call("konik.v1.Runs/AbortWfRun", { wfRunId, reason });

export const terminate: Control = (wfRunId, reason) => call("konik.v1.Runs/TerminateWfRun", { wfRunId, reason });

export const pause: Control = (wfRunId, reason) => call("littlehorse.LittleHorse/StopWfRun", { wfRunId, reason });

export const resume: Control = (wfRunId, reason) => call("littlehorse.LittleHorse/ResumeWfRun", { wfRunId, reason });

export const remove: Control = (id) => call("littlehorse.LittleHorse/DeleteWfRun", { id });

/** Returns once the cluster continues by itself. Until then, each call checks further child runs. */
export const erase: Control = async (wfRunId) => {
  while (!(await call("konik.v1.Runs/EraseWfRun", { wfRunId })).time);
};

/** Whether the run has failed and its WfSpec has Python's semantics. */
export function hasPythonFailure(run: WfRun): boolean {
  return !!run.failure?.classes?.length;
}

export function wasStopped(run: WfRun): boolean {
  return !!run.failure?.classes?.some((name) => name === "Aborted" || name === "Terminated");
}

/** The thread to rescue, if the run can be rescued. */
export function rescuedThread(run: WfRun): number | undefined {
  if (run.threadsHeld) return 0;
  if (hasPythonFailure(run)) return run.rescuable ? 0 : undefined;
  return run.status === "ERROR" ? failedThread(run) : undefined;
}

/** Why a run that has failed cannot be rescued. Undefined if it can. */
export function obstacleToRescue(run: WfRun): string | undefined {
  const name = run.failure?.failureName;
  if (rescuedThread(run) !== undefined) return undefined;
  if (name === "aborted" || name === "terminated") return `The run was ${name}, so it has no failed step to repeat.`;
  if (run.compensations?.length) return "The run's compensations have run, so it cannot continue where it failed.";
  if (run.status === "EXCEPTION") return "A business error is an outcome of the workflow, and cannot be rescued.";
  return "The workflow's own code has raised the error or has reacted to it, so there is no step to repeat. Deploy a fix and migrate the run, or rewind it.";
}

/** The thread that failed first. Rescuing it also rescues the threads that failed because of it. */
export function failedThread(run: WfRun): number | undefined {
  const threads = new Map((run.threadRuns ?? []).map((thread) => [thread.number ?? 0, thread]));
  const isBad = (number: number) => hasFailed(threads.get(number)?.status);
  let cause = isBad(0) ? 0 : undefined;
  for (let next = cause; next !== undefined;) {
    cause = next;
    const { childThreadIds = [], handledFailedChildren = [] } = threads.get(cause)!;
    next = childThreadIds.find((child) => isBad(child) && !handledFailedChildren.includes(child));
  }
  return cause;
}

export const rescue: Control = async (wfRunId, reason) => {
  const run = await call("littlehorse.LittleHorse/GetWfRun", wfRunId);
  const threadRunNumber = rescuedThread(run);
  if (threadRunNumber === undefined)
    throw new Error(hasFailed(run.status) ? obstacleToRescue(run) : "The run has not failed.");
  return call("littlehorse.LittleHorse/RescueThreadRun", { wfRunId, threadRunNumber, reason });
};
