/** Grants and revokes roles, by the rules of `sdk/admin/roles.py`. A role is a preset of ACLs. */

import { useState } from "preact/hooks";
import { call, Refusal } from "../../api/calls";
import { session } from "../../api/session";
import { Action, Fields } from "../../components/dialog";
import { type CredentialKind, type Principal, ROLES, type ServerACL } from "../../contract";
import { useCredential } from "./credentials";

/** Starts the id of the principal that holds a group's ACLs. */
export const GROUP_PREFIX = "/";

function has(acls: ServerACL[], acl: ServerACL): boolean {
  const text = ({ resources, allowedActions, name, prefix }: ServerACL) =>
    JSON.stringify([resources, allowedActions, name, prefix]);
  return acls.some((each) => text(each) === text(acl));
}

export function rolesIn(acls: ServerACL[]): string[] {
  return Object.keys(ROLES).filter((role) => ROLES[role]!.acls.every((acl) => has(acls, acl)));
}

export function without(acls: ServerACL[], roles: string[]): ServerACL[] {
  return acls.filter((acl) => !roles.some((role) => has(ROLES[role]!.acls, acl)));
}

/** Changes the ACLs in the current tenant, and keeps all others. `credential` binds a new principal. */
async function update(
  id: string,
  changed: (acls: ServerACL[]) => ServerACL[],
  credential?: CredentialKind,
): Promise<void> {
  const { tenant } = session;
  const principal = await call("littlehorse.LittleHorse/GetPrincipal", { id }).catch((error: unknown) => {
    if (!(error instanceof Refusal && error.code === "not_found")) throw error;
  });
  const { globalAcls, perTenantAcls = {} } = principal ?? {};
  if (globalAcls?.acls && !Object.hasOwn(perTenantAcls, tenant))
    throw Error(
      `${id} has permissions everywhere, and a role in the tenant ${tenant} would replace them there. Change those first.`,
    );
  await call("littlehorse.LittleHorse/PutPrincipal", {
    id,
    globalAcls,
    perTenantAcls: { ...perTenantAcls, [tenant]: { acls: changed(perTenantAcls[tenant]?.acls ?? []) } },
    overwrite: !!principal,
    credential: principal ? undefined : credential,
  });
}

function useRole(roles: string[]) {
  const [chosen, choose] = useState("");
  const role = roles.includes(chosen) ? chosen : roles[0]!;
  const field = (
    <label>
      Role
      <select value={role} onChange={(event) => choose(event.currentTarget.value)}>
        {roles.map((each) => (
          <option>{each}</option>
        ))}
      </select>
      <small>{ROLES[role]?.description}</small>
    </label>
  );
  return { role, field };
}

export function Grant({ toGroup, done }: { toGroup: boolean; done: () => void }) {
  const [texts, change] = useState<Record<string, string>>({});
  const { role, field } = useRole(Object.keys(ROLES));
  const kind = useCredential();
  const name = texts.name?.trim() ?? "";
  const id = toGroup && !name.startsWith(GROUP_PREFIX) ? GROUP_PREFIX + name : name;
  const hint = toGroup ? "As in the tokens of your identity provider." : "As in its certificate or token.";
  const userGroups = texts.groups?.split(",").flatMap((each) => each.trim() || []);
  const added = ROLES[role]!.acls.map((acl) => (role === "lead" ? { ...acl, userGroups } : acl));
  return (
    <Action
      name="Grant a role"
      question={`The role is added to any other permissions in the tenant ${session.tenant}.`}
      act={() =>
        update(
          id,
          (acls) => [...without(acls, [role]), ...added],
          id.startsWith(GROUP_PREFIX) ? undefined : kind.credential,
        )
      }
      done={done}
    >
      <Fields
        of={[{ name: "name", label: toGroup ? "Group" : "Principal", type: "STR", isRequired: true, hint }]}
        values={texts}
        set={change}
      />
      {!toGroup && kind.field}
      {field}
      {role === "lead" && (
        <Fields
          of={[{ name: "groups", label: "Leads the groups", type: "STR", isRequired: true, hint: "With commas." }]}
          values={texts}
          set={change}
        />
      )}
    </Action>
  );
}

export function Revoke({ of, done }: { of: Principal; done: () => void }) {
  const roles = rolesIn(of.perTenantAcls?.[session.tenant]?.acls ?? []);
  const { role, field } = useRole(roles);
  if (roles.length === 0) return null;
  return (
    <Action
      name="Revoke a role"
      question={`${of.id?.id} loses the role in the tenant ${session.tenant} at once.`}
      act={() => update(of.id!.id!, (acls) => without(acls, [role]))}
      done={done}
    >
      {field}
    </Action>
  );
}
