/** The building blocks of a page. */

import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import { Outage } from "../api/connection";
import { Icon, type IconName } from "./icons";

/** A page's heading. `path` has the links to the pages above it, and the children are its actions. */
export function Header(props: {
  title: string;
  badge?: ComponentChildren;
  path?: ComponentChildren;
  description?: ComponentChildren;
  children?: ComponentChildren;
}) {
  useEffect(() => {
    document.title = `${props.title} · Konik`;
    return () => void (document.title = "Konik");
  }, [props.title]);
  return (
    <header class="bar">
      <div>
        {props.path && <p class="path">{props.path}</p>}
        <h1>
          {props.title} {props.badge}
        </h1>
        {props.description && <p class="description">{props.description}</p>}
      </div>
      {props.children && <div class="actions">{props.children}</div>}
    </header>
  );
}

/** A titled card. `note` follows the title, and `actions` are on its right. A table as a child fills the card. */
export function Panel(props: {
  title: string;
  note?: ComponentChildren;
  actions?: ComponentChildren;
  children: ComponentChildren;
}) {
  return (
    <section class="panel" aria-label={props.title}>
      <header>
        <h2>
          {props.title} {props.note && <span class="faint">{props.note}</span>}
        </h2>
        {props.actions && <div class="actions">{props.actions}</div>}
      </header>
      {props.children}
    </section>
  );
}

/** The placeholder for a list without entries. The children say how to get one. */
export function Empty(props: { icon: IconName; title: string; children?: ComponentChildren }) {
  return (
    <div class="empty">
      <Icon name={props.icon} />
      <b>{props.title}</b>
      {props.children && <p>{props.children}</p>}
    </div>
  );
}

/** An outage has one notice for the whole page, and an editor shows the errors of its fields itself. */
export function Trouble({ of }: { of?: Error }) {
  return of?.message && !(of instanceof Outage) ? (
    <p class="notice bad" role="alert">
      {of.message}
      {typeof of.cause === "string" && of.cause && <small class="for-operator">For an operator: {of.cause}</small>}
    </p>
  ) : null;
}

/** A list of `Fact`s. With `areTiles`, each is a card with a large figure. */
export function Facts({ areTiles, children }: { areTiles?: boolean; children: ComponentChildren }) {
  return <dl class={areTiles ? "tiles" : "facts"}>{children}</dl>;
}

/** `mood` colours the figure of a tile. */
export function Fact(props: { name: string; mood?: string; children: ComponentChildren }) {
  return (
    <div class={props.mood}>
      <dt>{props.name}</dt>
      <dd>{props.children}</dd>
    </div>
  );
}
