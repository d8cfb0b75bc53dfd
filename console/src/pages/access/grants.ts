/** A principal's ACLs as roles, by the rules of `sdk/admin/roles.py`. A role is a preset of ACLs. */

import { type Principal, type PutPrincipalRequest, ROLES, type ServerACL } from "../../contract";

/** Starts the id of the principal that holds a group's ACLs. */
export const GROUP_PREFIX = "/";

/** The scope of the global ACLs. Each other scope is a tenant. */
export const EVERYWHERE = "";

export const LEAD = "lead";
export const REQUESTER = "requester";

export const PRESETS: typeof ROLES = {
  ...ROLES,
  admin: {
    description: "Does anything. Granted everywhere, it also manages access and the cluster.",
    acls: [{ resources: ["ACL_ALL_RESOURCES"], allowedActions: ["ALL_ACTIONS"] }],
  },
};

/** The permissions in one scope. */
export interface Grants {
  roles: string[];
  /** The groups of a lead. */
  led: string[];
  /** The workflows of a requester. */
  requested: string[];
  /** The ACLs that belong to none of the roles. */
  others: ServerACL[];
}

export const NOTHING: Grants = { roles: [], led: [], requested: [], others: [] };

export type Scopes = Map<string, Grants>;

function has(acls: ServerACL[], acl: ServerACL): boolean {
  const text = ({ resources, allowedActions, name, prefix }: ServerACL) =>
    JSON.stringify([resources, allowedActions, name, prefix]);
  return acls.some((held) => text(held) === text(acl));
}

function grantsOf(acls: ServerACL[] = []): Grants {
  const named = acls.filter((acl) => acl.name && has(PRESETS[REQUESTER]!.acls, { ...acl, name: undefined }));
  const whole = Object.keys(PRESETS).filter(
    (role) => role !== REQUESTER && PRESETS[role]!.acls.every((acl) => has(acls, acl)),
  );
  const roles = named.length > 0 ? [...whole, REQUESTER] : whole;
  const others = acls.filter((acl) => !named.includes(acl) && !whole.some((role) => has(PRESETS[role]!.acls, acl)));
  const led = acls.filter((acl) => !others.includes(acl)).flatMap((acl) => acl.userGroups ?? []);
  return { roles, led, requested: named.map((acl) => acl.name!), others };
}

export function scopesOf({ globalAcls, perTenantAcls = {} }: Principal): Scopes {
  const scopes: Scopes = new Map(globalAcls?.acls ? [[EVERYWHERE, grantsOf(globalAcls.acls)]] : []);
  for (const tenant of Object.keys(perTenantAcls).sort()) scopes.set(tenant, grantsOf(perTenantAcls[tenant]!.acls));
  return scopes;
}

export function scopeText(scope: string): string {
  return scope === EVERYWHERE ? "everywhere" : `in ${scope}`;
}

export function aclText(acl: ServerACL): string {
  const words = (names: string[] = []) =>
    names.map((name) => name.replace(/^ACL_/, "").replaceAll("_", " ").toLowerCase()).join(", ");
  const about = acl.name ? ` named ${acl.name}` : acl.prefix ? ` whose names begin with ${acl.prefix}` : "";
  return `${words(acl.allowedActions)}: ${words(acl.resources)}${about}${acl.userGroups ? ` of ${acl.userGroups.join(", ")}` : ""}`;
}

export function grantsText({ roles, led, requested, others }: Grants): string {
  const scopes: Record<string, string> = {
    [LEAD]: ` of ${led.join(", ") || "no group"}`,
    [REQUESTER]: ` of ${requested.join(", ") || "no workflow"}`,
  };
  const named = roles.map((role) => role + (scopes[role] ?? ""));
  return [...named, ...others.map(aclText)].join("; ") || "nothing";
}

/** Adds to `current` what `after` has added to `before`, and removes what it has removed. */
function merged<T>(current: T[], before: T[], after: T[]): T[] {
  const lacks = (items: T[], item: T) => !items.some((held) => JSON.stringify(held) === JSON.stringify(item));
  const kept = current.filter((item) => lacks(before, item) || !lacks(after, item));
  return [...kept, ...after.filter((item) => lacks(before, item) && lacks(kept, item))];
}

function changedAcls(acls: ServerACL[] | undefined, before: Grants, after: Grants): ServerACL[] {
  const current = grantsOf(acls);
  const names = (typed: string[]) => typed.flatMap((group) => group.trim() || []);
  const userGroups = [...new Set(merged(current.led, names(before.led), names(after.led)))].sort();
  const workflows = [...new Set(merged(current.requested, names(before.requested), names(after.requested)))];
  const ofRoles = merged(current.roles, before.roles, after.roles).flatMap((role) =>
    PRESETS[role]!.acls.flatMap((acl): ServerACL[] =>
      role === REQUESTER ? workflows.map((name) => ({ ...acl, name })) : [role === LEAD ? { ...acl, userGroups } : acl],
    ),
  );
  return [...merged(current.others, before.others, after.others), ...ofRoles];
}

/** The principal's ACLs with the differences between `before` and `after`. Somebody else's changes since then stay. */
export function withChanges(principal: Principal, before: Scopes, after: Scopes): PutPrincipalRequest {
  const acls = new Map(Object.entries({ ...principal.perTenantAcls, [EVERYWHERE]: principal.globalAcls ?? {} }));
  for (const scope of before.keys()) if (!after.has(scope)) acls.delete(scope);
  for (const [scope, grants] of after)
    if (JSON.stringify(grants) !== JSON.stringify(before.get(scope)))
      acls.set(scope, { acls: changedAcls(acls.get(scope)?.acls, before.get(scope) ?? NOTHING, grants) });
  const { [EVERYWHERE]: globalAcls, ...perTenantAcls } = Object.fromEntries(acls);
  return { id: principal.id?.id, globalAcls, perTenantAcls, overwrite: !!principal.createdAt };
}
