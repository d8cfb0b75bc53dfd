/** Calls the API, and watches queries for changes. */

import { COMMANDS, type Methods, type RunWfRequest, type WrongField } from "../contract";
import { currentOutage, overNetwork, untilOutage } from "./connection";
import { newRequestId, type RequestId, settle, unsettled } from "./request_ids";
import { authenticated, LoginUnavailable, session } from "./session";

export type Method = keyof Methods;
export type Request<M extends Method> = Methods[M][0];
export type Answer<M extends Method> = Methods[M][1];

/** An error that the cluster has returned. */
export class Refusal extends Error {
  constructor(
    readonly code: string,
    message: string,
    /** The wrong parts of a refused value. */
    readonly fields: WrongField[] = [],
  ) {
    super(message);
  }
}

/** The order of a search's results. `lastFirst` starts with the newest. */
export interface Order {
  lastFirst?: boolean;
}

export const NEWEST: Order = { lastFirst: true };

const JSON_TYPE = "application/json";
/** Longer than a node holds a command that finds no leader, so that its refusal arrives first. */
const COMMAND_TIMEOUT_MS = 17_000;
const UNKNOWN_OUTCOME = ["unknown", "deadline_exceeded", "canceled"];
/** These say nothing about an earlier try of the same command. */
const NOT_RUN = ["unavailable", "resource_exhausted", "unauthenticated"];
/** A node answers these alone. */
const WITHOUT_MAJORITY: Method[] = ["konik.v1.Cluster/Status", "konik.v1.Cluster/Health"];

const PAGE_MAX = 1000;
const PAGE_CALLS_MAX = 20;
const REPEAT_MS = [200, 500, 1000, 2000];

interface Options extends Order {
  accept: string;
  signal?: AbortSignal;
  id?: RequestId;
}

async function post(method: Method, request: object, { accept, lastFirst, signal, id }: Options): Promise<Response> {
  const headers: Record<string, string> = {
    "Content-Type": "application/json",
    Accept: accept,
  };
  if (lastFirst) headers["konik-order"] = "last-first";
  if (id) Object.assign(headers, { "konik-request-id": id.id, "konik-request-time": id.time });
  const outage = currentOutage();
  if (outage && (outage.isSilent || !WITHOUT_MAJORITY.includes(method))) throw outage;
  const init = {
    method: "POST",
    body: JSON.stringify(request),
    signal: AbortSignal.any([untilOutage(), ...(signal ? [signal] : [])]),
  };
  return overNetwork(async () => {
    const response = await authenticated((caller) =>
      fetch(`/${method}`, { ...init, headers: { ...headers, ...caller } }),
    );
    if (!response.ok) throw await refusal(response);
    return response;
  });
}

/** An answer without a code is a proxy's, which does not know what the node has done. */
async function refusal(response: Response): Promise<Error> {
  const said = (await response.json().catch(() => ({}))) as { code?: string; message?: string; fields?: WrongField[] };
  if (!said.code) return Error(`The request has failed with HTTP status ${response.status}. Try again.`);
  return new Refusal(said.code, said.message ?? "", said.fields);
}

async function exchange<M extends Method>(method: M, request: object, options: Partial<Options>): Promise<Answer<M>> {
  const response = await post(method, request, { accept: JSON_TYPE, ...options });
  return overNetwork(() => response.json());
}

/** A command runs once, even if the user repeats it after a lost response. See `request_ids.ts`. */
export function call<M extends Method>(method: M, request: Request<M>, order: Order = {}): Promise<Answer<M>> {
  return COMMANDS.has(method) ? command(method, request) : exchange(method, request, order);
}

async function command<M extends Method>(method: M, request: Request<M>): Promise<Answer<M>> {
  const text = JSON.stringify([session.tenant, method, request]);
  const recent = await post("littlehorse.LittleHorse/GetServerVersion", {}, { accept: JSON_TYPE });
  const earlier = unsettled(text);
  const id = earlier ?? newRequestId(text, recent.headers);
  const needsRunId = method === "littlehorse.LittleHorse/RunWf" && !(request as RunWfRequest).id;
  const signal = AbortSignal.timeout(COMMAND_TIMEOUT_MS);
  try {
    const answer = await exchange(method, needsRunId ? { ...request, id: id.runId } : request, { id, signal });
    settle(id);
    return answer;
  } catch (error) {
    if (error instanceof LoginUnavailable) throw error;
    if (!(error instanceof Refusal) || UNKNOWN_OUTCOME.includes(error.code))
      throw Error("No confirmation has arrived, so this may have taken effect. You can repeat it: it runs only once.");
    if (!earlier || !NOT_RUN.includes(error.code)) settle(id);
    throw error;
  }
}

/** The methods whose results come in pages. */
export type Paged = { [M in Method]: "results" | "bookmark" extends keyof Answer<M> ? M : never }[Method];

interface Page {
  results?: unknown[];
  bookmark?: string;
}

/** JSON omits a false flag, so a flag of either page is set in the result. */
function joined(first: Page, next: Page): Page {
  return { ...first, ...next, results: [...(first.results ?? []), ...(next.results ?? [])], bookmark: next.bookmark };
}

/** Like `call`, but with the results of all pages. Use it only for lists that stay short, such as definitions. */
export async function everyPage<M extends Paged>(method: M, request: Request<M>): Promise<Answer<M>> {
  let page: Page = {};
  do page = joined(page, await call(method, { limit: PAGE_MAX, ...request, bookmark: page.bookmark }));
  while (page.bookmark);
  return page as Answer<M>;
}

/** A filter can leave a page short or empty, although more results match. This tries to fill it. */
export async function fullPage<M extends Paged>(
  method: M,
  request: Request<M> & { limit: number },
): Promise<Answer<M>> {
  let page: Page = await call(method, request);
  const missing = () => request.limit - (page.results?.length ?? 0);
  for (let calls = 1; page.bookmark && missing() > 0 && calls < PAGE_CALLS_MAX; calls++)
    page = joined(page, await call(method, { ...request, bookmark: page.bookmark, limit: missing() }));
  return page as Answer<M>;
}

/** Each answer of a stream, until it ends. */
export async function* stream<M extends Method>(
  method: M,
  request: Request<M>,
  signal?: AbortSignal,
): AsyncGenerator<Answer<M>> {
  for await (const event of events(await post(method, request, { accept: "text/event-stream", signal }))) {
    if (hasExpired(event)) throw new Refusal("unavailable", "The token has expired during the call. Try again.");
    if (event.name === "error") throw new Refusal(event.data.code as string, event.data.message as string);
    yield event.data as Answer<M>;
  }
}

/**
 * Reports each result or error of a query, and reconnects if the node is lost. Returns a function that stops it.
 *
 * A hidden tab stops watching, because all tabs share the browser's few connections to a node.
 */
export function follow<M extends Method>(
  method: M,
  request: Request<M>,
  told: (answer: Answer<M>) => void,
  failed: (error: Error, isFinal: boolean) => void,
  order?: Order,
): () => void {
  let isOver = false;
  let tries = 0;
  let connection = new AbortController();
  const look = () => document.hidden && connection.abort();
  const end = () => {
    isOver = true;
    connection.abort();
    document.removeEventListener("visibilitychange", look);
  };
  const listen = async () => {
    const options = { accept: "text/event-stream", signal: connection.signal, ...order };
    const response = await post(method, request, options);
    for await (const event of events(response)) {
      if (hasExpired(event)) return;
      if (event.name === "error") throw new Refusal(event.data.code as string, event.data.message as string);
      tries = 0;
      told(event.data as Answer<M>);
    }
  };
  document.addEventListener("visibilitychange", look);
  void (async () => {
    while (!isOver) {
      await seen();
      connection = new AbortController();
      try {
        await listen();
      } catch (error) {
        if (connection.signal.aborted) continue;
        const isFinal = error instanceof Refusal && error.code !== "unavailable";
        failed(error as Error, isFinal);
        if (isFinal) return end();
      }
      await new Promise((go) => setTimeout(go, REPEAT_MS[Math.min(tries++, REPEAT_MS.length - 1)]));
    }
  })();
  return end;
}

/** Waits until the page is visible. */
export async function seen(): Promise<void> {
  while (document.hidden) await new Promise((go) => document.addEventListener("visibilitychange", go, { once: true }));
}

interface StreamEvent {
  name: string;
  data: Record<string, unknown>;
}

/** A stream ends when its token expires. The next request has a renewed one. */
function hasExpired({ name, data }: StreamEvent): boolean {
  return name === "error" && data.code === "unauthenticated";
}

async function* events(response: Response): AsyncGenerator<StreamEvent> {
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let left = "";
  for (;;) {
    const { done, value } = await overNetwork(() => reader.read());
    if (done) return;
    const parts = (left + value).split("\n\n");
    left = parts.pop()!;
    for (const part of parts) {
      const lines = part.split("\n");
      const data = lines.find((line) => line.startsWith("data: "));
      const name = lines.find((line) => line.startsWith("event: "));
      if (data) yield { name: name?.slice(7) ?? "message", data: JSON.parse(data.slice(6)) };
    }
  }
}
