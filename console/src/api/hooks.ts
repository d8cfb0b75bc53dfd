/** Hooks for live query results. */

import { useCallback, useEffect, useRef, useState } from "preact/hooks";
import type { NodeRun, TaskRun } from "../contract";
import {
  type Answer,
  call,
  everyPage,
  follow,
  type Method,
  type Order,
  type Paged,
  Refusal,
  type Request,
} from "./calls";
import { Outage, useOutage } from "./connection";

const REFRESH_MS = 3000;

/** Repeating a call would not change these answers. */
const DENIALS = ["unauthenticated", "permission_denied"];

export interface Known<T> {
  answer?: T;
  trouble?: Error;
}

/** The answer of a query, kept up to date; the last one stays until a changed request is answered. */
export function useFollowed<M extends Method>(method: M, request: Request<M>, order?: Order): Known<Answer<M>> {
  const [known, tell] = useState<Known<Answer<M>>>({});
  const asked = JSON.stringify(request);
  useEffect(
    () =>
      follow(
        method,
        request,
        (answer) => tell({ answer }),
        (trouble, isFinal) => tell((before) => (isFinal ? { trouble } : { ...before, trouble })),
        order,
      ),
    [method, asked],
  );
  return known;
}

/**
 * The result of `load`, reloaded whenever an item of `of` changes. The last result stays visible meanwhile.
 *
 * One load ends before the next begins, so that changes that come quickly do not pile up.
 */
export function useLoaded<T>(load: () => Promise<T>, of: unknown[]): Known<T> & { again: () => void } {
  const [known, tell] = useState<Known<T>>({});
  const [turn, next] = useState(0);
  const state = useRef({ load, isBusy: false, isStale: false, isOver: false }).current;
  state.load = load;
  useEffect(() => {
    state.isStale = true;
    if (state.isBusy) return;
    state.isBusy = true;
    void (async () => {
      while (state.isStale && !state.isOver) {
        state.isStale = false;
        await state.load().then(
          (answer) => state.isOver || tell({ answer }),
          (trouble: Error) => state.isOver || tell((before) => ({ ...before, trouble })),
        );
      }
      state.isBusy = false;
    })();
  }, [...of, turn]);
  useEffect(() => {
    state.isOver = false;
    return () => {
      state.isOver = true;
    };
  }, []);
  const again = useCallback(() => next((before) => before + 1), []);
  useRetry(known.trouble, again);
  return { ...known, again };
}

/** Calls `retry` when the outage that `trouble` stands for is over. */
function useRetry(trouble: Error | undefined, retry: () => void): void {
  const isDue = !useOutage() && trouble instanceof Outage;
  useEffect(() => {
    if (isDue) retry();
  }, [isDue, trouble]);
}

/** Loads once for each request. Unlike `useLoaded`, it never gives the result or the error of an earlier request. */
export function useRequested<T>(request: object, load: () => Promise<T>): Known<T> {
  const asked = JSON.stringify(request);
  const settle = () =>
    load().then(
      (answer) => ({ asked, answer }),
      (trouble: Error) => ({ asked, trouble }),
    );
  const { answer: known, again } = useLoaded<Known<T> & { asked: string }>(settle, [asked]);
  useRetry(known?.trouble, again);
  return known?.asked === asked ? known : {};
}

/**
 * Like `useLoaded`, and loads again every few seconds while the tab is visible. Use it for anything that can change
 * and has no stream of its own: a browser has too few connections to follow every query.
 *
 * An unchanged result keeps its identity, so that what depends on it is not loaded again.
 */
export function useCurrent<T>(load: () => Promise<T>, of: unknown[]): Known<T> & { again: () => void } {
  const last = useRef<{ answer: T; text: string }>(undefined);
  const known = useLoaded(async () => {
    const answer = await load();
    const text = JSON.stringify(answer, (_, part) => (part instanceof Map || part instanceof Set ? [...part] : part));
    if (!last.current || last.current.text !== text) last.current = { answer, text };
    return last.current.answer;
  }, of);
  const isDenied = known.trouble instanceof Refusal && DENIALS.includes(known.trouble.code);
  useEffect(() => {
    if (isDenied) return;
    const refresh = () => document.hidden || known.again();
    const timer = setInterval(refresh, REFRESH_MS);
    document.addEventListener("visibilitychange", refresh);
    return () => {
      clearInterval(timer);
      document.removeEventListener("visibilitychange", refresh);
    };
  }, [isDenied]);
  return known;
}

/** The answer of a query, kept current by `useCurrent`. */
export function useCalled<M extends Method>(
  method: M,
  request: Request<M>,
  order?: Order,
): Known<Answer<M>> & { again: () => void } {
  return useCurrent(() => call(method, request, order), [method, JSON.stringify(request)]);
}

/** Like `useCalled`, with the results of all pages. */
export function useEveryPage<M extends Paged>(
  method: M,
  request: Request<M>,
): Known<Answer<M>> & { again: () => void } {
  return useCurrent(() => everyPage(method, request), [method, JSON.stringify(request)]);
}

/** What `get` gives for each id that a search has found. */
export function useEach<Id, T>(found: { results?: Id[] } | undefined, get: (id: Id) => Promise<T>) {
  return useCurrent(async () => Promise.all((found?.results ?? []).map(get)), [found]);
}

export interface Command {
  /** It does nothing while earlier work is under way, so that a double click sends one command. */
  run: (work: () => Promise<unknown>) => Promise<void>;
  isBusy: boolean;
  trouble?: Error;
}

/** The state of a button that acts without a dialog. */
export function useCommand(): Command {
  const isRunning = useRef(false);
  const [state, tell] = useState<Omit<Command, "run">>({ isBusy: false });
  const outage = useOutage();
  const run = async (work: () => Promise<unknown>) => {
    if (isRunning.current) return;
    isRunning.current = true;
    tell({ isBusy: true });
    try {
      await work();
      tell({ isBusy: false });
    } catch (error) {
      tell({ isBusy: false, trouble: error as Error });
    } finally {
      isRunning.current = false;
    }
  };
  if (!(state.trouble instanceof Outage)) return { ...state, run };
  const trouble = state.trouble === outage ? Error(`${outage.message} Try again when it is back.`) : undefined;
  return { isBusy: false, trouble, run };
}

/** The TaskRun of a step, if it has one. */
export function useTask(step?: NodeRun): TaskRun | undefined {
  const id = step?.task?.taskRunId;
  const found = useLoaded(
    async () => (id ? call("littlehorse.LittleHorse/GetTaskRun", id) : undefined),
    [JSON.stringify(step)],
  );
  return found.answer;
}
