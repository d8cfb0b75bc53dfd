/** The actions on the selected runs. Each starts a job in the cluster, which gets the list of these runs. */

import { useContext } from "preact/hooks";
import { call } from "../../api/calls";
import { idText } from "../../api/ids";
import { CurrentCaller, denialOf } from "../../api/permissions";
import { Action } from "../../components/dialog";
import { runsText } from "../../components/run_link";
import { summaryStatus } from "../../components/status";
import type { BulkJob, RunSummary } from "../../contract";
import { CONTROL_WORDS, type Control } from "../jobs";
import type { Selection } from "./selection";

const IDS_SHOWN = 25;

interface Offer {
  effect: string;
  /** Whether the action can change the run, and what to say if it can change none. */
  needs?: [(run: RunSummary) => boolean, string];
  isDangerous?: boolean;
}

const LIVE: Offer["needs"] = [(run) => !run.endTime, "All selected runs have finished."];

const OFFERS: Record<Control, Offer> = {
  PAUSE: { effect: "start no further step until resumed. Finished runs are skipped.", needs: LIVE },
  RESUME: {
    effect: "continue after the pause. Runs that are not paused are skipped.",
    needs: [(run) => run.status === "HALTED" || run.status === "HALTING", "No selected run is paused."],
  },
  RESCUE: {
    effect: "repeat the failed step. Runs that are neither failed nor held are skipped.",
    needs: [(run) => ["FAILED", "HELD"].includes(summaryStatus(run)), "No selected run is failed or held."],
  },
  ABORT: { effect: "compensate and end. Finished runs are skipped.", needs: LIVE, isDangerous: true },
  TERMINATE: {
    effect: "end at once, without their finally blocks and compensations. Finished runs are skipped.",
    needs: LIVE,
    isDangerous: true,
  },
  DELETE: {
    effect:
      "be deleted with all history and their awaited child runs. This cannot be undone. A live run skips its " +
      "finally blocks and compensations. A finished run stays if its parent needs it or a compensation has failed.",
    isDangerous: true,
  },
};

interface Props {
  of: Selection;
  started: (...jobs: BulkJob[]) => void;
}

export function Chosen({ of: selection, started, canBeMore }: Props & { canBeMore: boolean }) {
  const { runs, elsewhere, spansPages, isCounting } = selection;
  if (runs.length === 0 && !isCounting) return null;
  return (
    <div class="chosen" role="group" aria-label="Selected runs">
      <span>
        {runs.length.toLocaleString()} selected{isCounting && " so far"}
        {spansPages && elsewhere.length > 0 && `, ${elsewhere.length.toLocaleString()} not on this page`}
      </span>
      {canBeMore && !spansPages && (
        <button onClick={selection.tickEvery}>Select all matching runs, on all pages</button>
      )}
      <button onClick={selection.clear}>Clear</button>
      {(Object.keys(OFFERS) as Control[]).map((action) => (
        <BulkAction key={action} action={action} of={selection} started={started} />
      ))}
    </div>
  );
}

function BulkAction({ action, of: selection, started }: Props & { action: Control }) {
  const { runs } = selection;
  const { effect, needs, isDangerous } = OFFERS[action];
  const caller = useContext(CurrentCaller);
  const workflows = [...Map.groupBy(runs, (run) => run.wfSpecId!.name!)];
  const permission = action === "DELETE" ? "WRITE_METADATA" : "RUN";
  const denial = workflows.map(([name]) => denialOf(caller, "ACL_WORKFLOW", permission, name)).find(Boolean);
  // The state of a run that is not on this page may have changed since it was selected.
  const isVain = needs && selection.elsewhere.length === 0 && !runs.some(needs[0]);
  const act = async (reason: string) => {
    const selections = workflows.map(([wfSpecName, ofWorkflow]) => ({
      wfSpecName,
      runs: ofWorkflow.map(({ id, instance }) => ({ id, instance })),
    }));
    started(...(await call("konik.v1.Runs/ControlWfRuns", { action, selections, reason })).jobs!);
  };
  const ids = runs.slice(0, IDS_SHOWN).map((run) => idText(run.id));
  return (
    <Action
      name={CONTROL_WORDS[action][0]}
      question={`${runsText(runs.length)} will ${effect}`}
      obstacle={
        selection.isCounting ? "The runs are still being counted." : (denial ?? (isVain ? needs[1] : undefined))
      }
      isDangerous={isDangerous}
      hasReason
      act={act}
      done={selection.clear}
    >
      <p class="id">
        {ids.join(", ")}
        {runs.length > IDS_SHOWN && ` and ${(runs.length - IDS_SHOWN).toLocaleString()} more`}
      </p>
    </Action>
  );
}
