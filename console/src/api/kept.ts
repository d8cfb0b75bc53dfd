/** State that survives a reload and a new login. It is discarded at a logout, and when the tab closes. */

import { createContext } from "preact";
import { useContext, useMemo, useState } from "preact/hooks";
import { useLoginName } from "./permissions";
import { session, store, stored } from "./session";

/** The keys of the state in an open dialog, which discards it when the user closes it. */
export const KeptKeys = createContext<Set<string> | undefined>(undefined);

/** Each user has their own value. `storable` leaves out the parts that must stay in memory. */
export function useKept<T>(name: string, storable = (value: T) => value): [T | undefined, (value?: T) => void] {
  const key = JSON.stringify([session.tenant, useLoginName(), name]);
  useContext(KeptKeys)?.add(key);
  const current = useMemo(() => ({ value: stored<T>(key) }), [key]);
  const [, render] = useState({});
  const keep = (value?: T) => {
    current.value = value;
    render({});
    try {
      store(key, value && storable(value));
    } catch {
      store(key, undefined); // The storage is full, and an older value must not come back.
    }
  };
  return [current.value, keep];
}
