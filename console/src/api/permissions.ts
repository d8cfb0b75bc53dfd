/** What the caller may do. The cluster decides; this only lets a button explain a refusal in advance. */

import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Principal, ServerACL } from "../contract";
import { caller } from "./calls";

export const CurrentPrincipal = createContext<Principal | undefined>(undefined);

/** Why the caller may not repair the workflow's runs. Undefined if it may. */
export function useRepairDenial(workflow = ""): string | undefined {
  const principal = useContext(CurrentPrincipal);
  if (!principal) return undefined;
  const global = principal.globalAcls?.acls ?? [];
  const inTenant = Object.entries(principal.perTenantAcls ?? {}).find(([tenant]) => tenant === caller.tenant)?.[1];
  const allows = ({ resources = [], allowedActions = [], name, prefix = "" }: ServerACL) =>
    resources.some((each) => each === "ACL_WORKFLOW" || each === "ACL_ALL_RESOURCES") &&
    allowedActions.some((each) => each === "REPAIR" || each === "ALL_ACTIONS") &&
    (name ? name === workflow : workflow.startsWith(prefix));
  if (global.some(isAdministrator) || (inTenant ? (inTenant.acls ?? []) : global).some(allows)) return undefined;
  return `${principal.id?.id} lacks the permission REPAIR for the workflow ${workflow}. An administrator can grant it.`;
}

function isAdministrator({ resources, allowedActions, name, prefix }: ServerACL): boolean {
  return !!resources?.includes("ACL_ALL_RESOURCES") && !!allowedActions?.includes("ALL_ACTIONS") && !name && !prefix;
}
