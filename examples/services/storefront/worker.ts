// Serves send-receipt over plain JSON. Ctrl-C or SIGTERM stops it once its running calls have been reported.
import { setTimeout as sleep } from "node:timers/promises";
import createClient from "openapi-fetch";
import type { components, paths } from "./konik.js";

type Call = components["schemas"]["SendReceiptCall"];

const CONCURRENCY = 8;
const konik = createClient<paths>({ baseUrl: process.env.KONIK_URL ?? "http://localhost:4023" });
const stopping = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => stopping.abort());

async function sendReceipt({ inputs: { order, payment }, idempotency_key }: Call, signal: AbortSignal) {
  await sleep(100, null, { signal }); // A mail provider would get the key, and send the receipt once.
  console.log(`TypeScript: receipt order-${order.order_number} for ${payment.total_amount}, key ${idempotency_key}`);
}

/** Repeats a request until a node has answered it. A repeated report counts once. */
async function persist(send: (signal: AbortSignal) => Promise<{ response: Response; error?: { detail: string } }>) {
  for (; ; await sleep(500)) {
    const answer = await send(AbortSignal.timeout(10_000)).catch(() => undefined);
    if (answer && answer.response.status < 429) return answer.error && console.error(answer.error.detail);
  }
}

async function serve(call: Call) {
  const [params, cancelled] = [{ path: { id: call.id } }, new AbortController()];
  const heartbeats = setInterval(async () => {
    const answer = await konik.POST("/v1/tasks/send-receipt/{id}/heartbeat", { params }).catch(() => undefined);
    if (answer?.data?.is_cancelled) cancelled.abort();
  }, call.heartbeat_seconds * 1000);
  try {
    await sendReceipt(call, cancelled.signal);
    await persist((signal) => konik.POST("/v1/tasks/send-receipt/{id}/result", { params, signal }));
  } catch (error) {
    const body = { message: String(error) };
    await persist((signal) => konik.POST("/v1/tasks/send-receipt/{id}/error", { params, body, signal }));
  } finally {
    clearInterval(heartbeats);
  }
}

async function claimCalls() {
  while (!stopping.signal.aborted) {
    const signal = AbortSignal.any([stopping.signal, AbortSignal.timeout(30_000)]);
    const answer = await konik.POST("/v1/tasks/send-receipt/claim", { signal }).catch(() => undefined);
    if (answer?.error) console.error(answer.error.detail);
    if (answer?.data) await serve(answer.data);
    else if (answer?.response.status !== 204) await sleep(500);
  }
}

await Promise.all(Array.from({ length: CONCURRENCY }, claimCalls));
