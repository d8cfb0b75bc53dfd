/** Finds out whether a failure without a step can be rescued. Such a rescue is a move to the run's own version. */

import { call } from "../../api/calls";
import { useRequested } from "../../api/hooks";
import type { WfRun } from "../../contract";
import { findingsText } from "../repairs/report";

/** Without a `run`, nothing is in the way. */
export function useRetrial(run?: WfRun): { obstacle?: string; consents: Set<string>; isLoading: boolean } {
  const request = { wfRunId: run?.id, migrate: { wfSpecId: run?.wfSpecId, failed: true } };
  const { answer, trouble } = useRequested(
    [request, run?.repairsMade],
    async () => run && call("konik.v1.Runs/PreviewMigration", request),
  );
  const verdict = answer?.report?.lines?.[0]?.verdict;
  const consents = new Set(verdict?.findings?.flatMap(({ consent }) => consent ?? []));
  const isRefused = verdict && !verdict.moves && (verdict.kind === "STAYS" || consents.size === 0);
  const obstacle = isRefused
    ? `The run would not continue: ${findingsText(verdict)}. Set a variable, deploy a fix and migrate the run, or rewind it.`
    : undefined;
  return { obstacle, consents, isLoading: !!run && !answer && !trouble };
}
