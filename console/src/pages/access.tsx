/** The page for tenants, principals and quotas. */

import { useState } from "preact/hooks";
import { call } from "../api/calls";
import { useCalled, useEach } from "../api/hooks";
import { Action, Fields } from "../components/dialog";
import { Header, Panel, Trouble } from "../components/layout";
import { Time } from "../components/time";
import type { ACLAction, Principal, Quota, ServerACL, ServerACLs } from "../contract";

const AT_ONCE = 200;
const EVERYWHERE = "";

const MAY: Record<string, ACLAction[]> = {
  "see everything": ["READ"],
  "see everything, start and end runs, do tasks": ["READ", "RUN"],
  "see everything, start, end and repair runs, do tasks": ["READ", "RUN", "REPAIR"],
  "see everything, start and end runs, deploy, do tasks": ["READ", "RUN", "WRITE_METADATA"],
  "do anything": ["ALL_ACTIONS"],
};

export function Access() {
  return (
    <main>
      <Header title="Access" description="Tenants, the permissions of principals, and quotas." />
      <Tenants />
      <Principals />
      <Quotas />
    </main>
  );
}

function useTenants() {
  return useCalled("littlehorse.LittleHorse/SearchTenant", { limit: AT_ONCE });
}

function Tenants() {
  const found = useTenants();
  const tenants = useEach(found.answer, (id) => call("littlehorse.LittleHorse/GetTenant", id));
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
          <Fields
            of={[{ name: "name", label: "Name", type: "STR", isRequired: true }]}
            texts={texts}
            changed={change}
          />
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
    </Panel>
  );
}

function Principals() {
  const found = useCalled("littlehorse.LittleHorse/SearchPrincipal", { limit: AT_ONCE });
  const principals = useEach(found.answer, (id) => call("littlehorse.LittleHorse/GetPrincipal", id));
  return (
    <Panel title="Principals" actions={<Allow done={found.again} />}>
      <Trouble of={found.trouble ?? principals.trouble} />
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
              <td>{principal.id?.id}</td>
              <td>{rights(principal)}</td>
              <td class="number">
                <Allow of={principal} done={found.again} />{" "}
                <Action
                  name="Delete"
                  question={`Calls of ${principal.id?.id} are refused from now on.`}
                  isDangerous
                  act={() => call("littlehorse.LittleHorse/DeletePrincipal", { id: principal.id })}
                  done={found.again}
                />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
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
      {(acls!.acls ?? []).map(right).join("; ")} <span class="faint">{where}</span>
    </div>
  ));
}

function right(acl: ServerACL): string {
  const words = (names: string[] = []) =>
    names.map((name) => name.replace(/^ACL_/, "").replaceAll("_", " ").toLowerCase());
  const about = acl.name ? ` named ${acl.name}` : acl.prefix ? ` whose names begin with ${acl.prefix}` : "";
  return `${words(acl.allowedActions).join(", ")}: ${words(acl.resources).join(", ")}${about}`;
}

/** Creates a principal, or replaces the permissions of an existing one. */
function Allow({ of, done }: { of?: Principal; done: () => void }) {
  const tenants = useTenants();
  const [texts, change] = useState<Record<string, string>>({});
  const [where, choose] = useState(EVERYWHERE);
  const [what, allow] = useState(Object.keys(MAY)[0]!);
  const acls: ServerACLs = { acls: [{ resources: ["ACL_ALL_RESOURCES"], allowedActions: MAY[what] }] };
  const put = () =>
    call("littlehorse.LittleHorse/PutPrincipal", {
      id: of?.id?.id ?? texts.name,
      overwrite: of !== undefined,
      ...(where === EVERYWHERE ? { globalAcls: acls } : { perTenantAcls: { [where]: acls } }),
    });
  const question = of
    ? `This replaces the current permissions of ${of.id?.id}.`
    : "The name must match the name in a client's certificate or token.";
  return (
    <Action name={of ? "Change" : "New principal"} question={question} act={put} done={done}>
      {!of && (
        <Fields of={[{ name: "name", label: "Name", type: "STR", isRequired: true }]} texts={texts} changed={change} />
      )}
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
            {(tenants.answer?.results ?? []).map((id) => (
              <option value={id.id}>in {id.id}</option>
            ))}
          </select>
        </label>
      </div>
    </Action>
  );
}

function Quotas() {
  const found = useCalled("littlehorse.LittleHorse/SearchQuota", { limit: AT_ONCE });
  const quotas = useEach(found.answer, (id) => call("littlehorse.LittleHorse/GetQuota", id));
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
            texts={texts}
            changed={change}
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
    </Panel>
  );
}
