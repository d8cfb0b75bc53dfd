/** The public listener's routes for a guest. They are relative, so the page works under any prefix. */

import { Refusal } from "../api/calls";
import type { GuestForm } from "../contract";
import type { Values } from "../fields/documents";
import { sentenceOf } from "../fields/refusals";

/** A browser sends a fragment to no server, and puts it into no `Referer`. */
export const token = location.hash.slice(1).replace(/\W.*/, "");

const headers = { Authorization: `Bearer ${token}` };
export const fileRoutes = { fetch: "files", upload: "files", headers };

/** Longer than a node holds a call that finds no leader. */
const TIMEOUT_MS = 20_000;
const UNREACHABLE = "The server cannot be reached. Check your connection, and try again.";

interface Problem {
  code?: string;
  detail?: string;
  errors?: { pointer: string; detail: string }[];
}

async function send(route: string, body?: object): Promise<Response> {
  const response = await fetch(route, {
    method: body ? "POST" : "GET",
    headers: { ...headers, "Content-Type": "application/json" },
    body: body && JSON.stringify(body),
    signal: AbortSignal.timeout(TIMEOUT_MS),
  }).catch(() => undefined);
  if (response?.ok) return response;
  const { code, detail = "", errors = [] }: Problem = (await response?.json().catch(() => ({}))) ?? {};
  // The cause, such as the name of a task without a worker, is of no use to a guest.
  if (route === "answer" && code === "unavailable") throw new Refusal(code, "");
  if (!code || response!.status === 429 || response!.status >= 500) throw Error(UNREACHABLE);
  const fields = errors.map(({ pointer, detail }) => ({ path: pointer, reason: detail }));
  throw new Refusal(code, sentenceOf(detail), fields);
}

export async function getForm(): Promise<GuestForm> {
  return (await send("form")).json();
}

let previous: Promise<unknown> = Promise.resolve();

/** Sends one request at a time, so that no draft overtakes a later one or the answer. */
export function sendResults(route: "draft" | "answer", results: Values): Promise<unknown> {
  return (previous = previous.catch(() => {}).then(() => send(route, { results })));
}
