/** Whether the node that serves this page can be used. During an outage, calls fail at once instead of waiting. */

import { useEffect, useState } from "preact/hooks";
import { callerHeaders, store, stored } from "./session";

const HEARTBEAT_MS = 1500;
const HEARTBEAT_TIMEOUT_MS = 4000;
/** An election takes less, and only delays the calls. */
const ELECTION_MS = 2500;
/** What `fetch` throws for a lost connection, for a timeout, and for a response that is cut off. */
const NETWORK_ERRORS = ["TypeError", "TimeoutError", "SyntaxError"];

/** The node's answer to `GET /nodes`. `others` has the address of each other node's console, if it is known. */
interface Nodes {
  isServing?: boolean;
  node?: string;
  others?: Record<string, string | null>;
}

/** The error of the calls that an outage prevents. */
export class Outage extends Error {
  constructor(
    message: string,
    /** Otherwise the node answers, but cannot serve. */
    readonly isSilent: boolean,
    /** When the node was last seen to serve. Undefined if this page has never seen that. */
    readonly since?: number,
  ) {
    super(message);
  }
}

const changes = new EventTarget();
let outage: Outage | undefined;
let requests = new AbortController();
let servedAt: number | undefined;
let leaderlessAt: number | undefined;
let answeredAt = 0;
let heartbeat: Promise<void> | undefined;

export function currentOutage(): Outage | undefined {
  return outage;
}

export function useOutage(): Outage | undefined {
  const [, render] = useState(outage);
  useEffect(() => {
    const changed = () => render(outage);
    changed();
    changes.addEventListener("change", changed);
    return () => changes.removeEventListener("change", changed);
  }, []);
  return outage;
}

/** What the node last said about itself and the others. */
export function knownNodes(): Nodes {
  return stored("nodes") ?? {};
}

/** It aborts when an outage starts. Requests that wait would otherwise use up the browser's few connections. */
export function untilOutage(): AbortSignal {
  return requests.signal;
}

/** Runs `work`, which talks to the node, and replaces the browser's errors with an `Outage` or with plain words. */
export async function overNetwork<T>(work: () => Promise<T>): Promise<T> {
  try {
    const result = await work();
    answeredAt = Date.now();
    return result;
  } catch (error) {
    if (!NETWORK_ERRORS.includes((error as Error).name)) throw error;
    await check();
    throw outage ?? Error("The connection was interrupted. Try again.");
  }
}

/** Checks the node for as long as the page lives, unless it is hidden. */
export function watchConnection(): void {
  const beat = () => document.hidden || check();
  setInterval(beat, HEARTBEAT_MS);
  document.addEventListener("visibilitychange", beat);
  void check();
}

function check(): Promise<void> {
  return (heartbeat ??= probe().finally(() => (heartbeat = undefined)));
}

async function probe(): Promise<void> {
  const askedAt = Date.now();
  const signal = AbortSignal.timeout(HEARTBEAT_TIMEOUT_MS);
  const nodes = await askNode(signal).catch(() => undefined);
  if (nodes?.node) store("nodes", nodes);
  const name = knownNodes().node ?? "The node";
  if (!nodes) {
    const hasOnlyQueued = signal.aborted && answeredAt > Date.now() - HEARTBEAT_MS;
    if (!hasOnlyQueued) report(new Outage(`${name} does not answer.`, true, servedAt));
  } else if (nodes.isServing !== false) {
    leaderlessAt = undefined;
    servedAt = Date.now();
    report(undefined);
  } else {
    leaderlessAt ??= askedAt;
    const mayBeElection = !outage && servedAt && askedAt - leaderlessAt < ELECTION_MS;
    const message = `${name} cannot reach a majority of the nodes, or has not caught up with them.`;
    if (!mayBeElection) report(new Outage(message, false, servedAt));
  }
}

async function askNode(signal: AbortSignal): Promise<Nodes | undefined> {
  const response = await fetch("/nodes", { headers: callerHeaders(), signal });
  // A proxy answers for a node that is down. One that lists its paths may lack this route.
  return response.ok ? response.json() : response.status < 500 ? {} : undefined;
}

function report(found: Outage | undefined): void {
  if (found?.message === outage?.message) return;
  outage = found;
  if (found) {
    requests.abort(found);
    requests = new AbortController();
  }
  changes.dispatchEvent(new Event("change"));
}
