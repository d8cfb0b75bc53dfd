/** The caller's name and tenant, the logout, and the choice of a user on `konik dev`. */

import { useContext } from "preact/hooks";
import { useEveryPage, useLoaded } from "../api/hooks";
import { allowsVisitors, logOut } from "../api/login";
import { CurrentCaller, useAllowed, useLoginName } from "../api/permissions";
import { session, type Visitor } from "../api/session";
import { Action, type Asked, Fields } from "../components/dialog";

export function Account() {
  const [caller, name] = [useContext(CurrentCaller), useLoginName()];
  const isDev = useLoaded(allowsVisitors, []).answer;
  const groups = caller?.groups?.join(", ");
  const own = caller?.tenants ?? [];
  return (
    <div class="account">
      {useAllowed("ACL_TENANT", ["READ"]) ? <AnyTenant own={own} /> : <Tenant names={own} />}
      <div class="me">
        {name && (
          <span>
            {name}{" "}
            <span class="detail clamp" title={groups}>
              {groups}
            </span>
          </span>
        )}
        {isDev && <VisitorChoice />}
        {session.visitor && <button onClick={() => visit(undefined)}>Log out</button>}
        {session.tokens && <button onClick={logOut}>Log out</button>}
      </div>
    </div>
  );
}

function AnyTenant({ own }: { own: string[] }) {
  const { answer } = useEveryPage("littlehorse.LittleHorse/SearchTenant", {});
  return <Tenant names={answer?.results?.map((each) => each.id!) ?? own} />;
}

function Tenant({ names }: { names: string[] }) {
  const choices = [...new Set([...(names.length > 0 ? names : ["default"]), session.tenant])];
  if (choices.length < 2) return null;
  return (
    <label>
      Tenant
      <select value={session.tenant} onChange={(event) => enter(event.currentTarget.value)}>
        {choices.map((name) => (
          <option>{name}</option>
        ))}
      </select>
    </label>
  );
}

export function enter(tenant: string): void {
  // The filters and bookmarks of one tenant mean nothing in another.
  location.assign(`/?tenant=${tenant}${location.hash.split("?")[0]}`);
}

function visit(visitor?: Visitor): void {
  session.visitor = visitor;
  location.reload();
}

const VISITOR: Asked[] = [
  { name: "name", label: "User", type: "STR", isRequired: true, hint: "Any name." },
  { name: "groups", label: "Groups", type: "STR", hint: "Separate them with commas." },
];

function VisitorChoice() {
  const { name = "", groups = [] } = session.visitor ?? {};
  const initial = { name, groups: groups.join(", ") };
  const pick = async ({ name, groups }: typeof initial) =>
    visit({ name, groups: groups.split(",").flatMap((group) => group.trim() || []) });
  return (
    <Action
      name="Try as a user"
      question="This tab then shows what that person would see after a login. Only konik dev allows this."
      initial={initial}
      act={(_, { values }) => pick(values)}
    >
      {(draft) => <Fields of={VISITOR} {...draft} />}
    </Action>
  );
}
