import { connect, defineJob, Worker } from "@corvo/sdk";
import { durable } from "@corvo/sdk/ai";
import { stepCountIs } from "ai";
import { model } from "./model.ts";
import { tools } from "./tools.ts";

// A short lease lets another worker take over quickly if this one crashes.
const worker = new Worker(connect(), { leaseSeconds: 10 });

worker.handle(defineJob<{ text: string }, string>("support"), async (ticket, job) => {
  const { streamText } = durable(job, {
    reserveUsd: 0.05,
    price: (usage) => (3 * usage.inputTokens + 15 * usage.outputTokens) / 1_000_000,
  });
  return await streamText({ model, tools, prompt: ticket.text, stopWhen: stepCountIs(10) }).text;
});
await worker.run();
