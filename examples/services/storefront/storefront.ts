// Places orders until it is stopped, and prints the outcome of each.
import { setTimeout as sleep } from "node:timers/promises";
import createClient from "openapi-fetch";
import type { components, paths } from "./konik.js";

type Order = components["schemas"]["Order"];

const WAIT_SECONDS = 20;
const konik = createClient<paths>({ baseUrl: process.env.KONIK_URL ?? "http://localhost:4023" });

/** Repeats one request until the run has finished. With the same key, any node answers for the same run. */
async function checkout(order: Order) {
  for (;;) {
    const answer = await konik
      .POST("/v1/workflows/checkout", {
        params: { query: { wait: WAIT_SECONDS }, header: { "Idempotency-Key": `order-${order.order_number}` } },
        body: { order },
        signal: AbortSignal.timeout((WAIT_SECONDS + 5) * 1000),
      })
      .catch((error) => console.warn(`repeating order-${order.order_number} after ${error}`));
    if (answer?.data && answer.response.status === 200) return answer.data;
    if (answer?.error && ![429, 503, 504].includes(answer.response.status)) throw new Error(answer.error.detail);
    await sleep(500);
  }
}

const tea = { product_code: "tea", unit_price: "4.10", unit_count: 3, weight_grams: 250 };
const pot = { product_code: "pot", unit_price: "29.90", unit_count: 1, weight_grams: 900 };
const ebook = { product_code: "ebook", unit_price: "7.00", unit_count: 1, weight_grams: null };

const customers: Omit<Order, "order_number" | "placed_at">[] = [
  { card_token: "visa", country_code: "DE", order_lines: [tea, ebook, pot], gift_note: "Für Zoë <3" },
  { card_token: "visa", country_code: "PL", order_lines: [ebook] },
  { card_token: "expired", country_code: "DE", order_lines: [tea] },
  { card_token: "visa", country_code: "AQ", order_lines: [pot] },
];

await Promise.all(
  customers.map(async (customer, index) => {
    for (let number = index; ; number += customers.length) {
      const run = await checkout({ ...customer, order_number: number, placed_at: new Date().toISOString() });
      console.log(`TypeScript: order-${number} ${run.status} ${JSON.stringify(run.result ?? run.error)}`);
      await sleep(Math.random() * 2000);
    }
  }),
);
