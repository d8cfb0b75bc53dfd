/** The dialogs that grant and revoke one role, in the current tenant. */

import { call, Refusal } from "../../api/calls";
import { useDenial } from "../../api/permissions";
import { session } from "../../api/session";
import { Action, type Asked, Choice, Dialog, type Draft, Fields, Opener } from "../../components/dialog";
import { type Principal, ROLES } from "../../contract";
import { useCredential } from "./credentials";
import {
  EVERYWHERE,
  type Grants,
  GROUP_PREFIX,
  LEAD,
  NOTHING,
  PRESETS,
  REQUESTER,
  scopesOf,
  withChanges,
} from "./grants";

export const REQUESTED: Asked = {
  name: "requested",
  label: "Requests the workflows",
  type: "STR",
  isRequired: true,
  hint: "With commas.",
};

export function usePrincipalDenial(id?: string): string | undefined {
  return useDenial("ACL_PRINCIPAL", "WRITE_METADATA", id);
}

function inTenant(principal: Principal, before: Partial<Grants>, after: Partial<Grants>) {
  const scopes = (grants: Partial<Grants>) => new Map([[session.tenant, { ...NOTHING, ...grants }]]);
  return withChanges(principal, scopes(before), scopes(after));
}

function RoleField({ roles, values: { role }, set }: Draft<{ role: string }> & { roles: string[] }) {
  return (
    <Choice label="Role" options={roles} value={role} choose={(role) => set({ role })}>
      {PRESETS[role]?.description}
    </Choice>
  );
}

export function Grant(props: { toGroup: boolean; done: () => void }) {
  return (
    <Opener name="Grant a role" obstacle={usePrincipalDenial()}>
      <GrantDialog {...props} />
    </Opener>
  );
}

function GrantDialog({ toGroup, done }: { toGroup: boolean; done: () => void }) {
  const kind = useCredential();
  const roles = Object.keys(ROLES);
  const initial = { name: "", role: roles[0]!, led: "", requested: "" };
  const hint = toGroup ? "As in the tokens of your identity provider." : "As in its certificate or token.";
  const grant = async ({ name, role, led, requested }: typeof initial) => {
    const id = toGroup && !name.startsWith(GROUP_PREFIX) ? GROUP_PREFIX + name : name;
    const principal = await call("littlehorse.LittleHorse/GetPrincipal", { id }).catch((error: unknown): Principal => {
      if (error instanceof Refusal && error.code === "not_found") return { id: { id } };
      throw error;
    });
    const scopes = scopesOf(principal);
    if (scopes.has(EVERYWHERE) && !scopes.has(session.tenant))
      throw Error(
        `${id} has permissions everywhere, and a role in the tenant ${session.tenant} would replace them there. Use Change in its row.`,
      );
    const scope = role === LEAD ? { led: led.split(",") } : role === REQUESTER && { requested: requested.split(",") };
    const request = inTenant(principal, {}, { roles: [role], ...scope });
    const credential = request.overwrite || id.startsWith(GROUP_PREFIX) ? undefined : kind.credential;
    await call("littlehorse.LittleHorse/PutPrincipal", { ...request, credential });
  };
  return (
    <Dialog
      question={`The role is added to any other permissions in the tenant ${session.tenant}.`}
      initial={initial}
      isIncomplete={kind.isLoading}
      act={(_, { values }) => grant(values)}
      done={done}
    >
      {(draft) => (
        <>
          <Fields
            of={[{ name: "name", label: toGroup ? "Group" : "Principal", type: "STR", isRequired: true, hint }]}
            {...draft}
          />
          {!toGroup && kind.field}
          <RoleField roles={roles} {...draft} />
          {draft.values.role === REQUESTER && <Fields of={[REQUESTED]} {...draft} />}
          {draft.values.role === LEAD && (
            <Fields
              of={[{ name: "led", label: "Leads the groups", type: "STR", isRequired: true, hint: "With commas." }]}
              {...draft}
            />
          )}
        </>
      )}
    </Dialog>
  );
}

export function Revoke({ of, done }: { of: Principal; done: () => void }) {
  const { roles } = scopesOf(of).get(session.tenant) ?? NOTHING;
  const denial = usePrincipalDenial(of.id?.id);
  if (roles.length === 0) return null;
  const revoke = async (role: string) => {
    const current = await call("littlehorse.LittleHorse/GetPrincipal", of.id!);
    await call("littlehorse.LittleHorse/PutPrincipal", inTenant(current, { roles: [role] }, {}));
  };
  return (
    <Action
      name="Revoke a role"
      question={`${of.id?.id} loses the role in the tenant ${session.tenant} at once.`}
      obstacle={denial}
      initial={{ role: roles[0]! }}
      act={(_, { values }) => revoke(values.role)}
      done={done}
    >
      {(draft) => <RoleField roles={roles} {...draft} />}
    </Action>
  );
}
