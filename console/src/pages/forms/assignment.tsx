/** A supervisor's actions: assign one form, or move all forms of an absent person. */

import { useContext, useState } from "preact/hooks";
import { call, everyPage, Refusal } from "../../api/calls";
import { CurrentCaller, useAllowed } from "../../api/permissions";
import { Action, type Asked, Dialog, Fields, Opener } from "../../components/dialog";
import type { UserTaskRun } from "../../contract";
import { counted } from "../../components/run_link";
import { titleOf } from "./parts";

const REASONS_SHOWN = 5;

function groupName(group: string): string {
  return group.replace(/^\//, "");
}

/** The groups whose forms the caller may see and pass on as a lead. */
export function useLedGroups(): string[] {
  return (useContext(CurrentCaller)?.acls?.acls ?? []).flatMap(({ userGroups = [] }) => userGroups.map(groupName));
}

/** A lead may assign the forms of their groups. */
export function useMayAssign(name?: string, group?: string): boolean {
  const isLead = useLedGroups().includes(groupName(group ?? ""));
  return useAllowed("ACL_USER_TASK", ["REASSIGN", "WRITE_METADATA"], name) || isLead;
}

/** Replaces the form's user and group, even if it is claimed. */
export function assign(
  task: UserTaskRun,
  user?: string,
  group?: string,
  reason?: string,
  guest?: string,
): Promise<unknown> {
  return call("littlehorse.LittleHorse/AssignUserTaskRun", {
    userTaskRunId: task.id,
    userId: user || undefined,
    userGroup: group || undefined,
    guest: guest || undefined,
    overrideClaim: true,
    reason,
  });
}

const PERSON: Asked = { name: "user", label: "Person", type: "STR" };
const GROUP: Asked = { name: "group", label: "Group", type: "STR" };
const GUEST: Asked = {
  name: "guest",
  label: "Guest",
  type: "STR",
  hint: "In place of a person and a group. This address gets a new link, even if it is the same.",
};

export function Assign({ task }: { task: UserTaskRun }) {
  const mayChangeGroup = useMayAssign(task.userTaskDefId?.name);
  const mayInvite = mayChangeGroup && !!task.events?.[0]?.assigned?.newGuest;
  const current = { user: task.userId ?? "", group: task.userGroup ?? "", guest: task.guest ?? "" };
  const fields = mayInvite ? [PERSON, GROUP, GUEST] : mayChangeGroup ? [PERSON, GROUP] : [PERSON];
  const question = task.seats
    ? `Give one seat of the vote to a person${mayChangeGroup ? ", or all its free seats to another group" : ""}.`
    : mayChangeGroup
      ? `Assign the form to a person, to a group, or to a person in a group.${mayInvite ? " Or send it to a guest." : ""}${task.guest ? " That ends the guest's earlier links." : ""}`
      : `Assign the form to a person in ${task.userGroup}. Without a name, anybody in the group can claim it.`;
  return (
    <Action
      name="Assign"
      question={question}
      initial={current}
      isIncomplete={({ user, group, guest }) => !user && !group && !guest}
      hasReason
      act={async (reason, { values, changes }) => {
        // An assignment that changes nothing would still be recorded, and send a notification.
        if (Object.keys(changes).length === 0 && !values.guest) return;
        const { user, group } = { ...current, ...changes };
        await (values.guest ? assign(task, "", "", reason, values.guest) : assign(task, user, group, reason));
      }}
    >
      {({ values, set }) => (
        <Fields
          of={fields}
          values={values}
          // Typing in one kind of assignee empties the other.
          set={(typed) =>
            set({ ...typed, ...(typed.guest === values.guest ? { guest: "" } : { user: "", group: "" }) })
          }
        />
      )}
    </Action>
  );
}

const MOVE: Asked[] = [
  { name: "from", label: "From", type: "STR", isRequired: true, hint: "The absent person's user name." },
  { name: "user", label: "To person", type: "STR", hint: "Empty: anybody in the group can claim them." },
  { name: "group", label: "To group", type: "STR", hint: "Empty: each form keeps its group." },
];

const NOBODY = { from: "", user: "", group: "" };

export function MoveForms({ done }: { done: () => void }) {
  return (
    <Opener name="Move forms">
      <MoveDialog done={done} />
    </Opener>
  );
}

function MoveDialog({ done }: { done: () => void }) {
  const [progress, report] = useState("");
  const move = async (reason: string, { from, user, group }: typeof NOBODY) => {
    const request = { box: "MINE" as const, userId: from, withSeats: true };
    const { results = [] } = await everyPage("konik.v1.Forms/ListForms", request);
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
    <Dialog
      question="All open forms of one person are reassigned, with their comments and drafts. A vote's draft stays private."
      initial={NOBODY}
      isIncomplete={({ from }) => !from}
      hasReason
      act={(reason, { values }) => move(reason, values)}
    >
      {(draft) => (
        <>
          <Fields of={MOVE} {...draft} />
          <p role="status">{progress}</p>
        </>
      )}
    </Dialog>
  );
}
