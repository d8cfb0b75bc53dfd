/** Status badges and their colours. */

import type { LHStatus, RunSummary, TaskStatus, WfRun } from "../contract";

const MOODS: Record<string, string> = {
  COMPLETED: "good",
  TASK_SUCCESS: "good",
  DONE: "good",
  DECIDED: "good",
  OPEN: "busy",
  RUNNING: "busy",
  STARTING: "busy",
  RUNNING_A_TASK: "busy",
  TASK_RUNNING: "busy",
  TASK_SCHEDULED: "busy",
  TASK_PENDING: "busy",
  ASSIGNED: "busy",
  CONSUMED: "good",
  DELIVERED: "good",
  DISMISSED: "neutral",
  PUBLISHED: "good",
  WAITING: "busy",
  HALTED: "still",
  HALTING: "still",
  RETRYING: "still",
  LIVE: "good",
  GONE: "neutral",
  PAUSED: "still",
  GROWING: "still",
  BEHIND: "still",
  QUEUED: "neutral",
  LIMITED: "neutral",
  DELAYED: "neutral",
  POSTPONED: "neutral",
  CANCELLED: "neutral",
  UNASSIGNED: "still",
  EXCEPTION: "expected",
  TASK_EXCEPTION: "expected",
  BUSINESS_ERROR: "expected",
  CAUGHT: "expected",
  TIMED_OUT: "expected",
  ABORTED: "neutral",
  ABANDONED: "neutral",
  TERMINATED: "neutral",
};

const EXCEPTIONS: Record<string, string> = { aborted: "ABORTED", terminated: "TERMINATED" };

export function hasFailed(status?: string): boolean {
  return status === "ERROR" || status === "EXCEPTION";
}

/** The status of a run or a step, with the reason in place of EXCEPTION. */
export function outcome(status: LHStatus = "STARTING", failureName = ""): string {
  if (status !== "EXCEPTION") return status;
  return Object.hasOwn(EXCEPTIONS, failureName) ? EXCEPTIONS[failureName]! : "BUSINESS_ERROR";
}

/** The words are those of the filter in the list of runs. */
function runOutcome(status?: LHStatus, failureName?: string): string {
  return status === "ERROR" ? "FAILED" : outcome(status, failureName);
}

/** A run that holds a failure keeps its status, although it needs an operator. */
export function runStatus(run: WfRun): string {
  if (run.isDelayed && run.status === "RUNNING") return "DELAYED";
  return run.threadsHeld ? "HELD" : runOutcome(run.status, run.failure?.failureName);
}

export function summaryStatus(run: RunSummary): string {
  if (run.delayedUntil && run.status === "RUNNING") return "DELAYED";
  if (run.steps?.some((step) => step.heldUntil)) return "HELD";
  if (run.status !== "RUNNING" || !run.callState) return runOutcome(run.status, run.failureName);
  return run.callState === "RUNNING" ? "RUNNING_A_TASK" : run.callState;
}

export function statusText(status: string): string {
  return status
    .replace(/^HALT/, "PAUS")
    .replace(/^LIMITED$/, "waiting for a limit")
    .replace(/^TASK_/, "")
    .replaceAll("_", " ")
    .toLowerCase();
}

/** The colour class of a status: good, busy, still, expected, neutral or bad. Only `bad` means that something is broken. */
export function mood(status: string): string {
  return MOODS[status] ?? "bad";
}

export function Status({ of }: { of?: LHStatus | TaskStatus | string }) {
  const status = of ?? "STARTING";
  return <span class={`status ${mood(status)}`}>{statusText(status)}</span>;
}
