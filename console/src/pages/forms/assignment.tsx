/** A supervisor's actions: assign one form, or move all forms of an absent person. */

import { useContext, useState } from "preact/hooks";
import { call, everyPage, Refusal } from "../../api/calls";
import { CurrentCaller, useAllowed } from "../../api/permissions";
import { Action, type Asked, Fields } from "../../components/dialog";
import type { UserTaskRun } from "../../contract";
import { counted } from "../../components/run_link";
import { titleOf } from "./parts";

const REASONS_SHOWN = 5;

/** A lead may assign the forms of their groups. */
export function useMayAssign(name?: string, group?: string): boolean {
  const led = useContext(CurrentCaller)?.acls?.acls?.flatMap((each) => each.userGroups ?? []) ?? [];
  const isLead = !!group && led.some((each) => each.replace(/^\//, "") === group.replace(/^\//, ""));
  return useAllowed("ACL_USER_TASK", ["REASSIGN", "WRITE_METADATA"], name) || isLead;
}

/** Replaces the form's user and group, even if it is claimed. */
export function assign(task: UserTaskRun, user?: string, group?: string, reason?: string): Promise<unknown> {
  return call("littlehorse.LittleHorse/AssignUserTaskRun", {
    userTaskRunId: task.id,
    userId: user || undefined,
    userGroup: group || undefined,
    overrideClaim: true,
    reason,
  });
}

const ASSIGNEES: Asked[] = [
  { name: "user", label: "Person", type: "STR" },
  { name: "group", label: "Group", type: "STR" },
];

export function Assign({ task }: { task: UserTaskRun }) {
  const [texts, change] = useState<Record<string, string>>({});
  return (
    <Action
      name="Assign"
      question="Assign the form to a person, to a group, or to a person in a group."
      opened={() => change({ group: task.userGroup ?? "" })}
      hasReason
      act={(reason) => assign(task, texts.user?.trim(), texts.group?.trim(), reason)}
    >
      <Fields of={ASSIGNEES} values={texts} set={change} />
    </Action>
  );
}

const MOVE: Asked[] = [
  { name: "from", label: "From", type: "STR", isRequired: true, hint: "The absent person's user name." },
  { name: "user", label: "To person", type: "STR", hint: "Empty: anybody in the group can claim them." },
  { name: "group", label: "To group", type: "STR", hint: "Empty: each form keeps its group." },
];

export function MoveForms({ done }: { done: () => void }) {
  const [texts, change] = useState<Record<string, string>>({});
  const [progress, report] = useState("");
  const move = async (reason: string) => {
    const [from, user, group] = MOVE.map(({ name }) => texts[name]?.trim());
    if (!from) throw Error("Enter the name of the person whose forms are to move.");
    const { results = [] } = await everyPage("konik.v1.Forms/ListForms", { box: "MINE", userId: from });
    if (results.length === 0) throw Error(`${from} has no open forms. Check the spelling of the name.`);
    const refusals: string[] = [];
    for (const [index, task] of results.entries()) {
      try {
        if (user || group || task.userGroup) await assign(task, user, group || task.userGroup, reason);
        else refusals.push(`${titleOf(task)}: it has no group to return to`);
      } catch (error) {
        if (!(error instanceof Refusal)) throw error;
        refusals.push(`${titleOf(task)}: ${error.message}`);
      }
      report(`${index + 1 - refusals.length} of ${counted(results.length, "form")} moved.`);
    }
    done();
    const more = refusals.length > REASONS_SHOWN ? ` … and ${refusals.length - REASONS_SHOWN} more` : "";
    if (refusals.length > 0) throw Error(`Not moved: ${refusals.slice(0, REASONS_SHOWN).join("; ")}${more}`);
  };
  return (
    <Action
      name="Move forms"
      question="All open forms of one person are reassigned, with their drafts and comments."
      opened={() => report("")}
      hasReason
      act={move}
    >
      <Fields of={MOVE} values={texts} set={change} />
      <p role="status">{progress}</p>
    </Action>
  );
}
