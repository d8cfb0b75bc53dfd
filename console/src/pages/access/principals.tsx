/** The dialogs that create, change and delete a principal. */

import { useState } from "preact/hooks";
import { call, everyPage, Refusal } from "../../api/calls";
import { useEveryPage, useLoaded } from "../../api/hooks";
import { useLoginName } from "../../api/permissions";
import { session } from "../../api/session";
import { Choice, Dialog, Fields, Opener } from "../../components/dialog";
import { Trouble } from "../../components/layout";
import type { Principal } from "../../contract";
import { useCredential } from "./credentials";
import {
  aclText,
  EVERYWHERE,
  type Grants,
  grantsText,
  GROUP_PREFIX,
  LEAD,
  NOTHING,
  PRESETS,
  REQUESTER,
  type Scopes,
  scopesOf,
  scopeText,
  withChanges,
} from "./grants";
import { REQUESTED, usePrincipalDenial } from "./roles";

const ANONYMOUS = "anonymous";
const GROUPS_NAMED_MAX = 20;

interface Props {
  of: Principal;
  done: () => void;
}

export function Permissions({ of }: { of: Principal }) {
  const scopes = [...scopesOf(of)];
  // Beside global ACLs, an empty list for a tenant takes them away there.
  const shown = of.globalAcls?.acls ? scopes : scopes.filter(([tenant]) => of.perTenantAcls![tenant]!.acls);
  if (shown.length === 0) return <span class="faint">nothing</span>;
  return shown.map(([scope, grants]) => (
    <div>
      {grantsText(grants)} <span class="faint">{scopeText(scope)}</span>
    </div>
  ));
}

export function NewPrincipal({ done }: { done: () => void }) {
  return (
    <Opener name="New principal" obstacle={usePrincipalDenial()}>
      <Creation done={done} />
    </Opener>
  );
}

function Creation({ done }: { done: () => void }) {
  const kind = useCredential();
  const [before] = useState<Scopes>(new Map([[session.tenant, NOTHING]]));
  const [after, change] = useState(before);
  const create = async (id: string) => {
    const request = { ...withChanges({ id: { id } }, before, after), credential: kind.credential };
    await call("littlehorse.LittleHorse/PutPrincipal", request).catch((error: unknown) => {
      const isTaken = error instanceof Refusal && error.code === "already_exists";
      throw isTaken ? Error(`The principal ${id} exists already. Use Change in its row.`) : error;
    });
  };
  return (
    <Dialog
      question="The name must match the name in a client's certificate or token."
      initial={{ name: "" }}
      isIncomplete={kind.isLoading}
      act={(_, { values }) => create(values.name)}
      done={done}
    >
      {(draft) => (
        <>
          <Fields of={[{ name: "name", label: "Name", type: "STR", isRequired: true }]} {...draft} />
          {kind.field}
          <ScopeFields before={before} after={after} change={change} />
        </>
      )}
    </Dialog>
  );
}

export function ChangePrincipal(props: Props) {
  return (
    <Opener name="Change" obstacle={usePrincipalDenial(props.of.id?.id)}>
      <Change {...props} />
    </Opener>
  );
}

function Change({ of, done }: Props) {
  const [before] = useState(() => scopesOf(of));
  const [after, change] = useState(before);
  const save = async () => {
    if (JSON.stringify([...after]) === JSON.stringify([...before])) return;
    const current = await call("littlehorse.LittleHorse/GetPrincipal", of.id!);
    await call("littlehorse.LittleHorse/PutPrincipal", withChanges(current, before, after));
  };
  return (
    <Dialog question={`These are the permissions of ${of.id?.id}. A change applies at once.`} act={save} done={done}>
      <ScopeFields before={before} after={after} change={change} />
    </Dialog>
  );
}

function ScopeFields({ before, after, change }: { before: Scopes; after: Scopes; change: (scopes: Scopes) => void }) {
  const tenants = useEveryPage("littlehorse.LittleHorse/SearchTenant", {}).answer?.results ?? [{ id: session.tenant }];
  const absent = [EVERYWHERE, ...tenants.map(({ id }) => id!)].filter((scope) => !after.has(scope));
  const put = (scope: string, grants: Grants) => change(new Map(after).set(scope, grants));
  return (
    <>
      {[...after].map(([scope, grants]) => (
        <fieldset key={scope} class="grants">
          <legend>Roles {scopeText(scope)}</legend>
          {scope !== EVERYWHERE && after.has(EVERYWHERE) && (
            <small>In this tenant, these replace the roles that it has everywhere, unless it is an admin.</small>
          )}
          <GrantFields before={before.get(scope) ?? NOTHING} after={grants} change={(grants) => put(scope, grants)} />
          <button
            type="button"
            class="small"
            onClick={() => change(new Map([...after].filter(([kept]) => kept !== scope)))}
          >
            Remove
          </button>
        </fieldset>
      ))}
      {absent.length > 0 && (
        <Choice
          label="Add roles"
          options={["–", ...absent.map((scope): [string, string] => [scope, scopeText(scope)])]}
          value="–"
          choose={(scope) => put(scope, NOTHING)}
        />
      )}
    </>
  );
}

function toggled<T>(items: T[], item: T): T[] {
  return items.includes(item) ? items.filter((kept) => kept !== item) : [...items, item];
}

function GrantFields({ before, after, change }: { before: Grants; after: Grants; change: (grants: Grants) => void }) {
  const { roles, led, requested, others } = after;
  return (
    <>
      <div class="roles">
        {Object.entries(PRESETS).map(([role, { description }]) => (
          <label class="check" title={description}>
            <input
              type="checkbox"
              checked={roles.includes(role)}
              onChange={() => change({ ...after, roles: toggled(roles, role) })}
            />
            {role}
          </label>
        ))}
      </div>
      {before.others.map((acl) => (
        <label class="check">
          <input
            type="checkbox"
            checked={others.includes(acl)}
            onChange={() => change({ ...after, others: toggled(others, acl) })}
          />
          {aclText(acl)}
        </label>
      ))}
      {roles.includes(REQUESTER) && (
        <Fields
          of={[REQUESTED]}
          values={{ requested: requested.join(",") }}
          set={(values) => change({ ...after, requested: values.requested.split(",") })}
        />
      )}
      {roles.includes(LEAD) && (
        <Fields
          of={[{ name: "led", label: "Leads the groups", type: "STR", isRequired: true, hint: "With commas." }]}
          values={{ led: led.join(",") }}
          set={(values) => change({ ...after, led: values.led.split(",") })}
        />
      )}
    </>
  );
}

/** `admins` has the ids of the principals that are admins, without groups. */
export function DeletePrincipal({ admins, ...props }: Props & { admins?: string[] }) {
  const id = props.of.id!.id!;
  const obstacles = [
    usePrincipalDenial(id),
    id === ANONYMOUS && "It stands for every caller without a principal. Use Change to remove its permissions.",
    id === useLoginName() && "It is your own principal. Another administrator can delete it.",
    admins?.length === 1 && admins[0] === id && "It is the last admin. Make another principal an admin first.",
  ];
  return (
    <Opener name="Delete" isDangerous obstacle={obstacles.find(Boolean) || undefined}>
      <Deletion {...props} />
    </Opener>
  );
}

/** The principals that can still give a caller permissions. Only the identity provider knows the members of a group. */
async function fallbacksOf(id: string): Promise<{ named: Principal[]; more: number }> {
  const { results = [] } = await everyPage("littlehorse.LittleHorse/SearchPrincipal", {});
  const groups = results.filter((other) => other.id!.startsWith(GROUP_PREFIX) && other.id !== id);
  const ids = [...groups.slice(0, GROUPS_NAMED_MAX), ...(id.startsWith(GROUP_PREFIX) ? [] : [{ id: ANONYMOUS }])];
  const named = await Promise.all(ids.map((other) => call("littlehorse.LittleHorse/GetPrincipal", other)));
  return { named, more: groups.length - GROUPS_NAMED_MAX };
}

function Deletion({ of, done }: Props) {
  const id = of.id!.id!;
  const { answer, trouble } = useLoaded(() => fallbacksOf(id), []);
  const question = id.startsWith(GROUP_PREFIX)
    ? `The members of ${id} lose its permissions at once. Their own permissions remain, and so do those of their other groups.`
    : `${id} loses its own permissions at once. Those of its groups remain: remove it from them at your identity provider. On a listener without groups, it counts as anonymous.`;
  return (
    <Dialog question={question} act={() => call("littlehorse.LittleHorse/DeletePrincipal", { id: of.id })} done={done}>
      <Trouble of={trouble} />
      <table aria-label="Permissions that may remain">
        <tbody>
          {answer?.named.map((principal) => (
            <tr>
              <td>{principal.id?.id?.replace(/^\//, "as a member of ")}</td>
              <td>
                <Permissions of={principal} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {answer && answer.more > 0 && <p class="faint">The page lists {answer.more} more groups.</p>}
    </Dialog>
  );
}
