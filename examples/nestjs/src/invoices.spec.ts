// src/invoices.spec.ts
import { CorvoClient } from "@corvo/sdk";
import { CorvoWorkers } from "@corvo/sdk/nestjs";
import { recorder, work } from "@corvo/sdk/testing";
import { Test } from "@nestjs/testing";
import { expect, test } from "vitest";
import { AppModule } from "./app.module.js";
import { InvoicesController } from "./invoices.controller.js";
import { createInvoice } from "./jobs.js";

test("an order enqueues a job, and its handler creates the invoice", async () => {
  const corvo = recorder();
  const builder = Test.createTestingModule({ imports: [AppModule] });
  const app = await builder.overrideProvider(CorvoClient).useValue(corvo).compile();
  await app.init();

  await app.get(InvoicesController).create(1042);
  expect(corvo.added).toMatchObject([{ queue: "invoices.create", payload: { orderId: 1042 } }]);

  const { result } = await work(app.get(CorvoWorkers).get(), createInvoice, { orderId: 1042 });
  expect(result).toEqual({ number: "INV-1042" });
  await app.close();
});
