/** The page for tenants, groups, principals and quotas. */

import { useMemo, useState } from "preact/hooks";
import { call } from "../../api/calls";
import { type Known, useEach, useEveryPage } from "../../api/hooks";
import { Action, Fields } from "../../components/dialog";
import { Header, Panel, Trouble } from "../../components/layout";
import { Pager, usePages } from "../../components/pager";
import { Time } from "../../components/time";
import type { ACLAction, Principal, PrincipalIdList, Quota, ServerACL, ServerACLs } from "../../contract";
import { CREDENTIALS, useCredential } from "./credentials";
import { Grant, GROUP_PREFIX, Revoke, rolesIn, without } from "./roles";

const PAGE_ROWS = 50;
const EVERYWHERE = "";

const MAY: Record<string, ACLAction[]> = {
  "see everything": ["READ"],
  "see everything, start and end runs, do tasks": ["READ", "RUN"],
  "see everything, start, end and repair runs, do tasks": ["READ", "RUN", "REPAIR"],
  "see everything, start and end runs, deploy, do tasks": ["READ", "RUN", "WRITE_METADATA"],
  "do anything": ["ALL_ACTIONS"],
};

export function Access() {
  const principals = useEveryPage("littlehorse.LittleHorse/SearchPrincipal", {});
  return (
    <main>
      <Header title="Access" description="Tenants, the permissions of groups and principals, and quotas." />
      <Tenants />
      <Principals found={principals} areGroups />
      <Principals found={principals} areGroups={false} />
      <Quotas />
    </main>
  );
}

/** Loads the objects of one page of the ids. */
function useRows<Id, T>(label: string, ids: Id[] | undefined, get: (id: Id) => Promise<T>) {
  const pages = usePages(label.toLowerCase());
  const end = pages.number * PAGE_ROWS;
  const results = ids?.slice(end - PAGE_ROWS, end);
  const rows = useEach(
    useMemo(() => ({ results }), [JSON.stringify(results)]),
    get,
  );
  return { ...rows, pager: <Pager of={pages} next={ids?.[end] ? String(end) : undefined} label={label} /> };
}

function useTenants() {
  return useEveryPage("littlehorse.LittleHorse/SearchTenant", {});
}

function Tenants() {
  const found = useTenants();
  const tenants = useRows("Tenants", found.answer?.results, (id) => call("littlehorse.LittleHorse/GetTenant", id));
  const [texts, change] = useState<Record<string, string>>({});
  return (
    <Panel
      title="Tenants"
      actions={
        <Action
          name="New tenant"
          question="A tenant has its own workflows, runs and events."
          act={() => call("littlehorse.LittleHorse/PutTenant", { id: texts.name })}
          done={found.again}
        >
          <Fields of={[{ name: "name", label: "Name", type: "STR", isRequired: true }]} values={texts} set={change} />
        </Action>
      }
    >
      <Trouble of={found.trouble ?? tenants.trouble} />
      <table>
        <thead>
          <tr>
            <th>Name</th>
            <th>Created</th>
          </tr>
        </thead>
        <tbody>
          {(tenants.answer ?? []).map((tenant) => (
            <tr key={tenant.id?.id}>
              <td>{tenant.id?.id}</td>
              <td>
                <Time of={tenant.createdAt} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {tenants.pager}
    </Panel>
  );
}

function Principals({
  found,
  areGroups,
}: {
  found: Known<PrincipalIdList> & { again: () => void };
  areGroups: boolean;
}) {
  const title = areGroups ? "Groups" : "Principals";
  const ids = found.answer?.results?.filter(({ id }) => id!.startsWith(GROUP_PREFIX) === areGroups);
  const principals = useRows(title, ids, (id) => call("littlehorse.LittleHorse/GetPrincipal", id));
  const done = () => (found.again(), principals.again());
  const actions = (
    <>
      <Grant toGroup={areGroups} done={done} />
      {!areGroups && <NewPrincipal done={done} />}
    </>
  );
  return (
    <Panel title={title} note={areGroups && "Their members come from your identity provider."} actions={actions}>
      <Trouble of={found.trouble ?? principals.trouble} />
      {ids?.length === 0 ? (
        <p class="faint">None has any permissions.</p>
      ) : (
        <table>
          <thead>
            <tr>
              <th>Name</th>
              <th>Permissions</th>
              <th class="number">Actions</th>
            </tr>
          </thead>
          <tbody>
            {(principals.answer ?? []).map((principal) => (
              <tr key={principal.id?.id}>
                <td>
                  {principal.id?.id?.slice(areGroups ? GROUP_PREFIX.length : 0)}
                  {principal.credential && <span class="faint"> with {CREDENTIALS[principal.credential]}</span>}
                </td>
                <td>{rights(principal)}</td>
                <td class="number">
                  <Revoke of={principal} done={done} /> <Allow of={principal} done={done} />{" "}
                  <Action
                    name="Delete"
                    question={
                      areGroups
                        ? `The members of ${principal.id?.id} lose its permissions at once.`
                        : `Calls of ${principal.id?.id} are refused from now on.`
                    }
                    isDangerous
                    act={() => call("littlehorse.LittleHorse/DeletePrincipal", { id: principal.id })}
                    done={found.again}
                  />
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {principals.pager}
    </Panel>
  );
}

function rights(of: Principal) {
  const tenants = Object.entries(of.perTenantAcls ?? {});
  const all = [["everywhere", of.globalAcls] as const, ...tenants.map(([name, acls]) => [`in ${name}`, acls] as const)];
  const given = all.filter(([, acls]) => acls?.acls?.length);
  if (given.length === 0) return <span class="faint">nothing</span>;
  return given.map(([where, acls]) => (
    <div>
      {summary(acls!.acls!)} <span class="faint">{where}</span>
    </div>
  ));
}

function summary(acls: ServerACL[]): string {
  const roles = rolesIn(acls);
  return [...roles, ...without(acls, roles).map(right)].join("; ");
}

function right(acl: ServerACL): string {
  const words = (names: string[] = []) =>
    names.map((name) => name.replace(/^ACL_/, "").replaceAll("_", " ").toLowerCase());
  const about = acl.name ? ` named ${acl.name}` : acl.prefix ? ` whose names begin with ${acl.prefix}` : "";
  return `${words(acl.allowedActions).join(", ")}: ${words(acl.resources).join(", ")}${about}`;
}

function NewPrincipal({ done }: { done: () => void }) {
  return <Allow kind={useCredential()} done={done} />;
}

/** Creates a principal of that `kind`, or replaces the permissions of an existing one. */
function Allow({ of, kind, done }: { of?: Principal; kind?: ReturnType<typeof useCredential>; done: () => void }) {
  const [texts, change] = useState<Record<string, string>>({});
  const [where, choose] = useState(EVERYWHERE);
  const [what, allow] = useState(Object.keys(MAY)[0]!);
  const acls: ServerACLs = { acls: [{ resources: ["ACL_ALL_RESOURCES"], allowedActions: MAY[what] }] };
  const put = () =>
    call("littlehorse.LittleHorse/PutPrincipal", {
      id: of?.id?.id ?? texts.name,
      overwrite: of !== undefined,
      credential: kind?.credential,
      ...(where === EVERYWHERE ? { globalAcls: acls } : { perTenantAcls: { [where]: acls } }),
    });
  const question = of
    ? `This replaces the current permissions of ${of.id?.id}.`
    : "The name must match the name in a client's certificate or token.";
  return (
    <Action name={of ? "Change" : "New principal"} question={question} act={put} done={done}>
      {!of && (
        <Fields of={[{ name: "name", label: "Name", type: "STR", isRequired: true }]} values={texts} set={change} />
      )}
      {kind?.field}
      <div class="fields">
        <label>
          <span>Permissions</span>
          <select value={what} onChange={(event) => allow(event.currentTarget.value)}>
            {Object.keys(MAY).map((each) => (
              <option>{each}</option>
            ))}
          </select>
        </label>
        <label>
          <span>Where</span>
          <select value={where} onChange={(event) => choose(event.currentTarget.value)}>
            <option value={EVERYWHERE}>everywhere</option>
            <TenantOptions />
          </select>
        </label>
      </div>
    </Action>
  );
}

function TenantOptions() {
  return (
    <>
      {useTenants().answer?.results?.map(({ id }) => (
        <option value={id}>in {id}</option>
      ))}
    </>
  );
}

function Quotas() {
  const found = useEveryPage("littlehorse.LittleHorse/SearchQuota", {});
  const quotas = useRows("Quotas", found.answer?.results, (id) => call("littlehorse.LittleHorse/GetQuota", id));
  const [texts, change] = useState<Record<string, string>>({ tenant: "default" });
  const put = () =>
    call("littlehorse.LittleHorse/PutQuota", {
      tenant: { id: texts.tenant },
      principal: texts.principal ? { id: texts.principal } : undefined,
      writeRequestsPerSecond: Number(texts.limit),
    });
  return (
    <Panel
      title="Quotas"
      actions={
        <Action
          name="Set quota"
          question="Commands above the quota are delayed or refused."
          act={put}
          done={found.again}
        >
          <Fields
            of={[
              { name: "tenant", label: "Tenant", type: "STR", isRequired: true },
              { name: "principal", label: "Principal", type: "STR", hint: "empty: the whole tenant" },
              { name: "limit", label: "Commands per second", type: "INT", isRequired: true },
            ]}
            values={texts}
            set={change}
          />
        </Action>
      }
    >
      <Trouble of={found.trouble ?? quotas.trouble} />
      {quotas.answer?.length === 0 && <p class="faint">No quotas are set.</p>}
      {(quotas.answer ?? []).length > 0 && (
        <table>
          <thead>
            <tr>
              <th>Tenant</th>
              <th>Principal</th>
              <th class="number">Commands per second</th>
              <th class="number">Actions</th>
            </tr>
          </thead>
          <tbody>
            {quotas.answer!.map((quota: Quota) => (
              <tr>
                <td>{quota.id?.tenant?.id}</td>
                <td>{quota.id?.principal?.id ?? <span class="faint">whole tenant</span>}</td>
                <td class="number">{quota.writeRequestsPerSecond}</td>
                <td class="number">
                  <Action
                    name="Delete"
                    question="The limit is removed at once."
                    isDangerous
                    act={() => call("littlehorse.LittleHorse/DeleteQuota", { id: quota.id })}
                    done={found.again}
                  />
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {quotas.pager}
    </Panel>
  );
}
