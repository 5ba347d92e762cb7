// invoices.test.ts
import assert from "node:assert/strict";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { recorder, work } from "@corvo/sdk/testing";
import { createApp } from "./app.ts";
import { createInvoice } from "./jobs.ts";
import { createWorker } from "./worker.ts";

const order = { orderId: "1042", items: [{ name: "Tea", cents: 450 }] };

test("only a valid order enqueues a job", async () => {
  const corvo = recorder();
  await using server = createApp(corvo).listen(0);
  const post = (body: unknown) =>
    fetch(`http://localhost:${(server.address() as AddressInfo).port}/invoices`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    });

  assert.equal((await post({ ...order, items: [] })).status, 400);
  assert.equal((await post(order)).status, 202);
  assert.equal(corvo.added.length, 1);
  assert.deepEqual(corvo.added[0].payload, order);
  assert.equal(corvo.added[0].options.idempotencyKey, "invoice-1042");
});

test("the handler creates the invoice", async () => {
  const { result } = await work(createWorker(recorder()), createInvoice, order);
  assert.deepEqual(result, { number: "INV-1042", totalCents: 450 });
});
