/** The calls that retrace a run. A long history takes several of them. */

import type { NodeRunId, RepairResult, RepairWfRunRequest, StepVariables } from "../contract";
import { call } from "./calls";

/** `progress` gets the number of steps that have been retraced so far. */
export async function repair(request: RepairWfRunRequest, progress: (steps: number) => void): Promise<RepairResult> {
  for (;;) {
    const result = await call("konik.v1.Runs/RepairWfRun", request);
    if (result.isDone) return result;
    progress(Number(result.steps ?? 0));
  }
}

/** Undefined if `signal` has stopped it. */
export async function variablesAt(id: NodeRunId, signal?: AbortSignal): Promise<StepVariables | undefined> {
  while (!signal?.aborted) {
    const found = await call("konik.v1.Runs/GetVariablesAtStep", id);
    if (found.isDone) return found;
  }
  return undefined;
}
