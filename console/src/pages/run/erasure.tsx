/** The button that erases a run, and the notice on an erased run's pages. */

import { erase } from "../../api/control";
import { idText } from "../../api/ids";
import { useDenial } from "../../api/permissions";
import { Action } from "../../components/dialog";
import { Time } from "../../components/time";
import type { WfRun } from "../../contract";

export function Erase({ run }: { run: WfRun }) {
  const denial = useDenial("ACL_WORKFLOW", "ERASE", run.wfSpecId?.name);
  if (!run.endTime || run.erasure) return null;
  return (
    <Action
      name="Erase"
      question={`Every value of ${idText(run.id)} and of its child runs is removed. Its steps, who did what, and the booleans and choices of the staff's answers stay. This cannot be undone.`}
      obstacle={denial}
      isDangerous
      act={() => erase(run.id!)}
    />
  );
}

export function Erased({ run: { erasure } }: { run: WfRun }) {
  if (!erasure) return null;
  return (
    <p class="notice neutral" role="status">
      This run was erased by <b>{erasure.caller}</b>, <Time of={erasure.time} />.{" "}
      {erasure.isComplete ? "Only its steps and who did what are left." : "Its values are still being removed."}
    </p>
  );
}
