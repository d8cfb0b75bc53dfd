/** The navigation, with the choice of tenant and the caller's name. */

import { caller } from "../api/calls";
import { useCalled } from "../api/hooks";
import { Icon, type IconName } from "../components/icons";
import { runsIn, useIncidents } from "../pages/incidents/counts";
import { link } from "../routes";

export interface Entry {
  path: string;
  title: string;
  icon: IconName;
}

/** A line separates the `groups`. `user` is set if the caller has logged in. */
export function Sidebar(props: { groups: Entry[][]; current: string; user?: string }) {
  return (
    <header class="sidebar">
      <div>
        <a class="brand" href={link("runs")}>
          <Logo /> Konik
        </a>
        <nav aria-label="Console">
          {props.groups.map((entries, index) => (
            <>
              {index > 0 && <hr />}
              {entries.map(({ path, title, icon }) => (
                <a href={link(path)} aria-current={path === props.current ? "page" : undefined}>
                  <Icon name={icon} /> {title}
                  {path === "incidents" && <Attention />}
                </a>
              ))}
            </>
          ))}
        </nav>
        <div class="account">
          <Tenant />
          {props.user !== undefined && <User name={props.user} />}
        </div>
      </div>
    </header>
  );
}

/** The number of runs that wait for an operator. Retrying runs may still succeed by themselves. */
function Attention() {
  const count = runsIn(useIncidents("").answer, "FAILED", "HELD", "STUCK");
  if (count === 0) return null;
  return (
    <span class="count" title="Failed, held and stuck runs">
      {count.toLocaleString("en", { notation: "compact" })}
    </span>
  );
}

/** A K that is also a graph with a fork. */
function Logo() {
  return (
    <svg viewBox="0 0 32 32" aria-hidden="true">
      <rect width="32" height="32" rx="8" fill="#5fd4c7" />
      <path d="M10.5 8v16M21.5 9l-10 7l10 7" fill="none" stroke="#0a1d20" stroke-width="2.8" stroke-linecap="round" />
      <circle cx="21.5" cy="9" r="3" fill="#0a1d20" />
      <circle cx="21.5" cy="23" r="3" fill="#0a1d20" />
    </svg>
  );
}

function Tenant() {
  const tenants = useCalled("littlehorse.LittleHorse/SearchTenant", { limit: 100 });
  const names = (tenants.answer?.results ?? []).map((each) => each.id!);
  if (names.length < 2) return null;
  const change = (name: string) => {
    caller.tenant = name;
    location.reload();
  };
  return (
    <label>
      Tenant
      <select value={caller.tenant} onChange={(event) => change(event.currentTarget.value)}>
        {names.map((name) => (
          <option>{name}</option>
        ))}
      </select>
    </label>
  );
}

function User({ name }: { name: string }) {
  const logOut = () => {
    caller.token = "";
    location.reload();
  };
  return (
    <span class="me">
      {name} <button onClick={logOut}>Log out</button>
    </span>
  );
}
