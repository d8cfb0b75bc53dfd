/** The page for tenants, groups, principals and quotas. */

import { useContext, useMemo } from "preact/hooks";
import { call } from "../../api/calls";
import { useEach, useEveryPage } from "../../api/hooks";
import { CurrentCaller, maySee, OF_CLUSTER, useDenial } from "../../api/permissions";
import { requireVersion } from "../../api/upgrade";
import { Action, Fields } from "../../components/dialog";
import { Empty, Header, Panel, Trouble } from "../../components/layout";
import { Pager, usePages } from "../../components/pager";
import { Time } from "../../components/time";
import { CREDENTIALS } from "./credentials";
import { GROUP_PREFIX } from "./grants";
import { ChangePrincipal, DeletePrincipal, NewPrincipal, Permissions } from "./principals";
import { NewQuota, QuotaActions } from "./quotas";
import { Grant, Revoke } from "./roles";

const PAGE_ROWS = 50;

export function Access() {
  const caller = useContext(CurrentCaller);
  return (
    <main>
      <Header title="Access" description="Tenants, the permissions of groups and principals, and quotas." />
      {!maySee(caller, OF_CLUSTER) && (
        <Empty icon="access" title="This page needs permissions that apply everywhere." />
      )}
      {maySee(caller, ["ACL_TENANT"]) && <Tenants />}
      {maySee(caller, ["ACL_PRINCIPAL"]) && <GroupsAndPrincipals />}
      {maySee(caller, ["ACL_QUOTA"]) && <Quotas />}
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

function Tenants() {
  const found = useEveryPage("littlehorse.LittleHorse/SearchTenant", {});
  const tenants = useRows("Tenants", found.answer?.results, (id) => call("littlehorse.LittleHorse/GetTenant", id));
  const create = async (id: string) => {
    await requireVersion(8, "create a tenant here");
    await call("littlehorse.LittleHorse/PutTenant", { id, mustBeNew: true });
  };
  return (
    <Panel
      title="Tenants"
      actions={
        <Action
          name="New tenant"
          question="A tenant has its own workflows, runs and events."
          obstacle={useDenial("ACL_TENANT", "WRITE_METADATA")}
          initial={{ name: "" }}
          act={(_, { values }) => create(values.name)}
          done={found.again}
        >
          {(draft) => <Fields of={[{ name: "name", label: "Name", type: "STR", isRequired: true }]} {...draft} />}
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

function usePrincipals(isAdmin?: boolean) {
  return useEveryPage("littlehorse.LittleHorse/SearchPrincipal", { isAdmin });
}

function GroupsAndPrincipals() {
  const found = usePrincipals();
  const admins = usePrincipals(true).answer?.results?.flatMap(({ id }) => (id!.startsWith(GROUP_PREFIX) ? [] : id!));
  return (
    <>
      <Principals found={found} areGroups />
      <Principals found={found} areGroups={false} admins={admins} />
    </>
  );
}

function Principals(props: { found: ReturnType<typeof usePrincipals>; areGroups: boolean; admins?: string[] }) {
  const { found, areGroups } = props;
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
                <td>
                  <Permissions of={principal} />
                </td>
                <td class="number">
                  <Revoke of={principal} done={done} /> <ChangePrincipal of={principal} done={done} />{" "}
                  <DeletePrincipal of={principal} admins={props.admins} done={found.again} />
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

function Quotas() {
  const found = useEveryPage("littlehorse.LittleHorse/SearchQuota", {});
  const quotas = useRows("Quotas", found.answer?.results, (id) => call("littlehorse.LittleHorse/GetQuota", id));
  const done = () => (found.again(), quotas.again());
  return (
    <Panel title="Quotas" actions={<NewQuota done={done} />}>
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
            {quotas.answer!.map((quota) => (
              <tr key={JSON.stringify(quota.id)}>
                <td>{quota.id?.tenant?.id}</td>
                <td>{quota.id?.principal?.id ?? <span class="faint">whole tenant</span>}</td>
                <td class="number">{quota.writeRequestsPerSecond}</td>
                <td class="number">
                  <QuotaActions of={quota} done={done} />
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
