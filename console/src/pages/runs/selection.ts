/** The runs that are ticked. A selection is always a list of runs, and never a search that could match others later. */

import { useEffect, useState } from "preact/hooks";
import { idText } from "../../api/ids";
import type { RunSummary } from "../../contract";
import { everyRun, type Search } from "./search";

/** The cluster's limit for one action. */
const RUNS_MAX = 20_000;

interface State {
  /** The search in which the runs were ticked. */
  search?: string;
  ticked: ReadonlyMap<string, RunSummary>;
  /** Set by "Select all matching". */
  spansPages?: boolean;
  isCounting?: boolean;
  trouble?: Error;
}

const NONE: State = { ticked: new Map() };

export type Selection = ReturnType<typeof useSelection>;

/** A later run with the same id has another key. */
export function keyOf(run: RunSummary): string {
  return `${idText(run.id)} ${run.instance}`;
}

function byKey(runs: RunSummary[]): Map<string, RunSummary> {
  return new Map(runs.map((run) => [keyOf(run), run]));
}

/** `shown` has the runs of the current page. */
export function useSelection(request: Search | undefined, shown: RunSummary[]) {
  const search = JSON.stringify(request);
  const [stored, store] = useState(NONE);
  const isCurrent = stored.search === search;
  const { ticked, spansPages, isCounting, trouble } = isCurrent ? stored : NONE;
  const set = (state: State) => store({ ...state, search });
  useEffect(() => {
    if (!isCurrent) store(NONE);
  }, [isCurrent]);
  useEffect(() => {
    if (!isCounting) return;
    let isOver = false;
    const count = async () => {
      const found = new Map<string, RunSummary>();
      for await (const page of everyRun(request!)) {
        if (isOver) return;
        for (const run of page) found.set(keyOf(run), run);
        if (found.size > RUNS_MAX)
          throw Error(`More than ${RUNS_MAX.toLocaleString()} runs match. Narrow the filters.`);
        set({ ticked: found, spansPages: true, isCounting: true });
      }
      set({ ticked: found, spansPages: true });
    };
    count().catch((error: Error) => isOver || set({ ...NONE, trouble: error }));
    return () => void (isOver = true);
  }, [isCounting]);
  const current = byKey(shown);
  const tick = (runs: RunSummary[]) => set({ ticked: new Map([...ticked, ...byKey(runs)]), spansPages });
  const untick = (run: RunSummary) => {
    const others = new Map([...ticked].filter(([key]) => key !== keyOf(run)));
    set({ ticked: others, spansPages: spansPages && others.size > 0 });
  };
  return {
    runs: [...ticked].map(([key, run]) => current.get(key) ?? run),
    /** The selected runs that this page does not have, or no longer has. */
    elsewhere: [...ticked].filter(([key]) => !current.has(key)).map(([, run]) => run),
    has: (run: RunSummary) => ticked.has(keyOf(run)),
    tick,
    untick,
    tickEvery: () => set({ ticked, spansPages: true, isCounting: true }),
    clear: () => set(NONE),
    spansPages,
    isCounting,
    trouble,
  };
}
