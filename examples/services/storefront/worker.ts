// Serves send-receipt over plain JSON. KONIK_URL is a load balancer, or several nodes with commas between them.
// Ctrl-C or SIGTERM stops it once it has reported every call that it has claimed. A second one kills it.
import { hostname } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import createClient, { type Client } from "openapi-fetch";
import type { components, paths } from "./konik.js";

type Call = components["schemas"]["SendReceiptCall"];

const TASK = "/v1/tasks/send-receipt";
const CONCURRENCY = 8;
/** How long a claim waits for a call. A stop waits for the open claims, so this is short. */
const WAIT_SECONDS = 5;
/** A node that takes longer counts as lost. Raise it if large inputs or results cross a slow link. */
const ANSWER_SECONDS = 5;
const BACKOFF_SECONDS_MAX = 4;

const urls = (process.env.KONIK_URL ?? "http://localhost:4023").split(",");
const nodes = urls.map((baseUrl) => createClient<paths>({ baseUrl }));
let currentNode = 0;

async function sendReceipt({ inputs: { order, payment }, idempotency_key }: Call, signal: AbortSignal) {
  await sleep(100, null, { signal }); // A mail provider would get the key, and send the receipt once.
  console.log(`TypeScript: receipt order-${order.order_number} for ${payment.total_amount}, key ${idempotency_key}`);
}

/** Returns whether the time has passed without the signal. */
function pause(seconds: number, signal?: AbortSignal) {
  return sleep(seconds * 1000, true, { signal }).catch(() => false);
}

/** Tries one node after the other until one accepts or refuses the request. `until` ends only the retries. */
async function persist<Answer extends { response: Response; error?: { detail: string } }>(
  send: (konik: Client<paths>, signal: AbortSignal) => Promise<Answer>,
  { until, seconds = ANSWER_SECONDS }: { until?: AbortSignal; seconds?: number } = {},
) {
  for (let backoff = 0.25; ; backoff = Math.min(2 * backoff, BACKOFF_SECONDS_MAX)) {
    const node = currentNode;
    const timeout = new AbortController();
    const timer = setTimeout(() => timeout.abort(new Error(`no answer within ${seconds} s`)), seconds * 1000);
    const answer = await send(nodes[node], timeout.signal)
      .catch((error) => console.error(`${urls[node]}: ${error.cause ?? error}`))
      .finally(() => clearTimeout(timer));
    if (answer) {
      const { ok, status, statusText } = answer.response;
      if (!ok) console.error(`${urls[node]}: ${status} ${answer.error?.detail ?? statusText}`);
      if (status < 500 && status !== 408 && status !== 429) return answer;
    }
    if (node === currentNode) currentNode = (node + 1) % nodes.length; // Another request may have moved on already.
    const retryAfter = Number(answer?.response.headers.get("retry-after")) || 0;
    if (!(await pause(retryAfter + Math.random() * backoff, until))) return;
  }
}

/** Keeps the call's lease. A heartbeat is retried at once, because the lease ends after two missing ones. */
async function sendHeartbeats(call: Call, until: AbortSignal, onCancelled: () => void) {
  const params = { path: { id: call.id } };
  while (await pause(call.heartbeat_seconds, until)) {
    const answer = await persist((konik, signal) => konik.POST(`${TASK}/{id}/heartbeat`, { params, signal }), {
      until,
    });
    if (answer?.data?.is_cancelled) onCancelled();
  }
}

/** Runs a call and reports it. A repeated report counts once. */
async function serve(call: Call) {
  const params = { path: { id: call.id } };
  const cancelled = new AbortController();
  const reported = new AbortController();
  void sendHeartbeats(call, reported.signal, () => cancelled.abort());
  try {
    await sendReceipt(call, cancelled.signal);
    const answer = await persist((konik, signal) => konik.POST(`${TASK}/{id}/result`, { params, signal }));
    // A refused result leaves the attempt open, and only an error tells the run why.
    if (!answer?.response.ok) throw new Error(`the result was refused: ${answer?.error?.detail}`);
  } catch (error) {
    const body = { message: String(error) };
    await persist((konik, signal) => konik.POST(`${TASK}/{id}/error`, { params, body, signal }));
  } finally {
    reported.abort();
  }
}

/** A stop must not abort an open claim: its answer may be on the way with a call, which no worker would then have. */
async function claimCalls(stopping: AbortSignal) {
  const params = { query: { wait: WAIT_SECONDS, worker: `${hostname()}-${process.pid}` } };
  const limits = { until: stopping, seconds: WAIT_SECONDS + ANSWER_SECONDS };
  while (!stopping.aborted) {
    const answer = await persist((konik, signal) => konik.POST(`${TASK}/claim`, { params, signal }), limits);
    if (answer?.data) await serve(answer.data);
    else if (!answer?.response.ok) await pause(BACKOFF_SECONDS_MAX, stopping); // A deploy or a permission may follow.
  }
}

const stop = new AbortController();
stop.signal.onabort = () => console.error("stopping after the claimed calls");
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => stop.abort());
await Promise.all(Array.from({ length: CONCURRENCY }, () => claimCalls(stop.signal)));
