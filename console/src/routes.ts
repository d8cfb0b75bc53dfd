/** The console's address, `#/PAGE/OBJECT?QUERY`. The query holds the filters and pages of the lists. */

import { useLayoutEffect, useState } from "preact/hooks";

/** The query's names for the pages of lists end with this. */
export const PAGE = "page";

function address(): { path: string; query: URLSearchParams } {
  const [path = "", ...query] = location.hash.replace(/^#\/?/, "").split("?");
  return { path, query: new URLSearchParams(query.join("?")) };
}

function useAddress() {
  const [, render] = useState(location.hash);
  useLayoutEffect(() => {
    const moved = () => render(location.hash);
    moved();
    addEventListener("hashchange", moved);
    return () => removeEventListener("hashchange", moved);
  }, []);
  return address();
}

/** The parts of the path, or undefined if it has a `%` that is not an escape. */
export function useRoute(): string[] | undefined {
  const { path } = useAddress();
  try {
    return path.split("/").filter(Boolean).map(decodeURIComponent);
  } catch {
    return undefined;
  }
}

/**
 * State in the address's query, which survives a reload, Back and a shared link. Its values are strings and flags.
 *
 * Defaults are left out. Anybody can edit an address, so a string can be anything. A change replaces the history entry.
 * A change of a filter also returns the lists to their first pages, because a bookmark belongs to its own search.
 */
export function useQuery<T extends object>(defaults: T): [T, (changes: Partial<T>) => void] {
  const { query } = useAddress();
  const values = Object.entries(defaults).map(([name, fallback]) => {
    const given = query.get(name) ?? String(fallback);
    return [name, typeof fallback === "boolean" ? given === "true" : given];
  });
  return [Object.fromEntries(values), (changes) => change(changes, defaults)];
}

/** One name of the query. `initial` is written there once it is known, so that the choice does not follow live data. */
export function useChoice(name: string, initial = ""): [string, (option: string) => void] {
  const [query, change] = useQuery({ [name]: "" });
  const chosen = query[name];
  const choose = (option: string) => change({ [name]: option });
  useLayoutEffect(() => {
    if (!chosen && initial) choose(initial);
  }, [chosen, initial]);
  return [chosen || initial, choose];
}

function change<T>(changes: Partial<T>, defaults: T): void {
  const { path, query } = address();
  if (Object.keys(changes).some((name) => !name.endsWith(PAGE)))
    for (const name of [...query.keys()]) if (name.endsWith(PAGE)) query.delete(name);
  for (const [name, value] of Object.entries(changes)) {
    if (value === undefined || value === defaults[name as keyof T]) query.delete(name);
    else query.set(name, String(value));
  }
  history.replaceState(null, "", `#/${path}${query.size > 0 ? `?${query}` : ""}`);
  dispatchEvent(new HashChangeEvent("hashchange")); // `replaceState` fires no event.
}

export function link(...to: (string | number)[]): string {
  return `#/${to.map((part) => encodeURIComponent(part)).join("/")}`;
}

/** A link to a list with these filters, as in `filtered(link("runs"), { state: "failed" })`. */
export function filtered(list: string, filters: Record<string, string>): string {
  return `${list}?${new URLSearchParams(filters)}`;
}
