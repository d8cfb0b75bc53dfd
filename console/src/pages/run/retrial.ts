/** Finds out whether a failure without a step can be rescued. Such a rescue is a move to the run's own version. */

import type { WfRun } from "../../contract";
import { useDryRun } from "../repairs/migration";
import { findingsText } from "../repairs/report";

/** Without a `run`, nothing is in the way. */
export function useRetrial(run?: WfRun): { obstacle?: string; consents: Set<string>; isLoading: boolean } {
  const migrate = { wfSpecId: run?.wfSpecId, failed: true };
  const { lines, state } = useDryRun(migrate, run ? [run.id!] : [], run?.repairsMade);
  const verdict = lines[0]?.verdict;
  const consents = new Set(verdict?.findings?.flatMap(({ consent }) => consent ?? []));
  const isRefused = verdict && !verdict.moves && (verdict.kind === "STAYS" || consents.size === 0);
  const obstacle = isRefused
    ? `The run would not continue: ${findingsText(verdict)}. Set a variable, deploy a fix and migrate the run, or rewind it.`
    : undefined;
  return { obstacle, consents, isLoading: !!run && state === "running" };
}
