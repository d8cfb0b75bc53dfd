/** The navigation. */

import type { ComponentChildren } from "preact";
import { useContext } from "preact/hooks";
import { CurrentCaller, maySee } from "../api/permissions";
import { Icon, type IconName } from "../components/icons";
import type { ACLResource } from "../contract";
import { runsIn, useIncidents } from "../pages/incidents/counts";
import { link } from "../routes";

export interface Entry {
  path: string;
  title: string;
  icon: IconName;
  /** The menu has the page only for a caller who can see one of these. */
  shows?: ACLResource[];
}

/** A line separates the `groups`. The children follow them. */
export function Sidebar(props: {
  groups: Entry[][];
  current: string;
  search?: ComponentChildren;
  children?: ComponentChildren;
}) {
  const caller = useContext(CurrentCaller);
  return (
    <header class="sidebar">
      <div>
        <a class="brand" href={link()}>
          <Logo /> Konik
        </a>
        {props.search}
        <nav aria-label="Console">
          {props.groups.map((entries, index) => (
            <>
              {index > 0 && <hr />}
              {entries
                .filter(({ shows }) => !shows || maySee(caller, shows))
                .map(({ path, title, icon }) => (
                  <a href={link(path)} aria-current={path === props.current ? "page" : undefined}>
                    <Icon name={icon} /> {title}
                    {path === "incidents" && <Attention />}
                  </a>
                ))}
            </>
          ))}
        </nav>
        {props.children}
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
