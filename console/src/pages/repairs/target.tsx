/** What a repair acts on: one run, or all runs of an incident. */

import { useState } from "preact/hooks";
import { wasStopped } from "../../api/control";
import { useRepairDenial } from "../../api/permissions";
import { repair } from "../../api/repairs";
import type { RepairAction, RepairWfRunRequest, WfRun, WfSpec } from "../../contract";
import { findingsText } from "./report";

export interface Target {
  /** The subject of a sentence, such as "The run" or "12 runs of buy". */
  name: string;
  /** Why no repair is possible. */
  obstacle?: string;
  apply: (action: RepairAction, reason: string) => Promise<unknown>;
  /** How far the repair in progress has come. */
  progress?: string;
}

export const NOT_PYTHON = "Only runs of a @workflow function can be repaired, and this workflow is from a builder.";

/** A run that stays in its version is an error too. */
async function repairOrThrow(request: RepairWfRunRequest, progress: (steps: number) => void) {
  const { verdict } = await repair(request, progress);
  if (request.action?.migrate && !verdict?.moves) throw Error(`The run stays: ${findingsText(verdict)}.`);
}

export function useRunTarget(run: WfRun, spec: WfSpec): Target {
  const [steps, count] = useState<number>();
  const denial = useRepairDenial(run.wfSpecId?.name);
  const apply = (action: RepairAction, reason: string) =>
    repairOrThrow({ wfRunId: run.id, action, reason }, count).finally(() => count(undefined));
  const progress = steps === undefined ? undefined : `${steps.toLocaleString()} steps retraced`;
  const stopped = wasStopped(run) ? "The run was aborted or terminated, and no repair continues it." : undefined;
  return { name: "The run", obstacle: spec.module ? (denial ?? stopped) : NOT_PYTHON, apply, progress };
}

export function Retracing({ of: { progress } }: { of: Target }) {
  if (!progress) return null;
  return (
    <p class="working">
      <progress aria-label="Progress" /> {progress}
    </p>
  );
}
