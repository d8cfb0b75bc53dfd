/** What the caller may do. The cluster decides; this only chooses what to offer, and explains a refusal in advance. */

import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { ACLAction, ACLResource, Caller } from "../contract";
import { isTask, TASK_PREFIX } from "./specs";

export const CurrentCaller = createContext<Caller | undefined>(undefined);

/** Whether the page offers no actions. */
export const IsReadOnly = createContext(false);

export const READING: ACLAction[] = ["READ", "VIEW"];

const OF_FORMS: ACLAction[] = ["ANSWER", "REASSIGN", "SUPERVISE"];

export const OF_CLUSTER: ACLResource[] = ["ACL_TENANT", "ACL_PRINCIPAL", "ACL_QUOTA"];

/** Undefined for a caller who has not authenticated. */
export function useLoginName(): string | undefined {
  const name = useContext(CurrentCaller)?.name;
  return name === "anonymous" ? undefined : name;
}

/** Whether the caller has one of the actions for this name, or without `about` for any name. */
export function useAllowed(resource: ACLResource, actions: ACLAction[], about?: string): boolean {
  return isAllowed(useContext(CurrentCaller), resource, actions, about);
}

function isAllowed(caller: Caller | undefined, resource: ACLResource, actions: ACLAction[], about?: string): boolean {
  if (!caller) return true;
  const { acls = [] } = (OF_CLUSTER.includes(resource) ? caller.clusterAcls : caller.acls) ?? {};
  // The name of a carrier also covers its members, which are named CARRIER--FUNCTION.
  const covers = (name: string) => about === name || !!about?.startsWith(`${name}--`);
  return acls.some(
    ({ resources = [], allowedActions = [], name, prefix = "" }) =>
      (resources.includes(resource) || resources.includes("ACL_ALL_RESOURCES")) &&
      allowedActions.some((action) => actions.includes(action) || action === "ALL_ACTIONS") &&
      (about === undefined || (name ? covers(name) : about.startsWith(prefix))),
  );
}

function actionsBeyondForms({ acls }: Caller): ACLAction[] {
  return (acls?.acls ?? [])
    .filter(({ resources = [] }) => resources.some((each) => each !== "ACL_USER_TASK"))
    .flatMap(({ allowedActions = [] }) =>
      allowedActions.filter((each) => !OF_FORMS.includes(each) && each !== "REQUEST"),
    );
}

/** An admin may request too, but starts runs on the page of their workflow. */
export function isRequester({ acls }: Caller): boolean {
  return !!acls?.acls?.some(({ allowedActions = [] }) => allowedActions.includes("REQUEST"));
}

/** Whether no page but the inbox and a requester's has anything for this caller. */
export function hasOnlyForms(caller: Caller): boolean {
  return actionsBeyondForms(caller).length === 0;
}

/** Whether the caller can change nothing, except perhaps forms. */
export function isReader(caller: Caller): boolean {
  return actionsBeyondForms(caller).every((each) => READING.includes(each));
}

/** The `obstacle` of an action that needs this permission, or undefined if the caller has it. */
export function useDenial(resource: ACLResource, action: ACLAction, about?: string): string | undefined {
  return denialOf(useContext(CurrentCaller), resource, action, about);
}

/** Like `useDenial`, for a loop over several names. */
export function denialOf(caller: Caller | undefined, resource: ACLResource, action: ACLAction, about?: string) {
  if (isAllowed(caller, resource, [action], about)) return undefined;
  const kind = resource.replace("ACL_", "").replaceAll("_", " ").toLowerCase();
  const subject = about ? `the ${kind} ${about}` : `${kind}s`;
  return `${caller?.name} lacks the permission ${action} for ${subject}. An administrator can grant it.`;
}

/** For starting, scheduling and controlling runs. A job also needs the permission for its task. */
export function useRunDenial(workflow?: string): string | undefined {
  const ofTask = useDenial("ACL_TASK", "RUN", workflow?.slice(TASK_PREFIX.length));
  return useDenial("ACL_WORKFLOW", "RUN", workflow) ?? (isTask(workflow) ? ofTask : undefined);
}

export function useRepairDenial(workflow = ""): string | undefined {
  return useDenial("ACL_WORKFLOW", "REPAIR", workflow);
}

/** Whether the caller can see objects of at least one of these kinds. */
export function maySee(caller: Caller | undefined, resources: ACLResource[]): boolean {
  return resources.some((resource) =>
    isAllowed(caller, resource, resource === "ACL_USER_TASK" ? [...READING, ...OF_FORMS] : READING),
  );
}
