// The agent's loop. Each call of the model or of a tool is a step. After a crash or a wait, the loop runs again and
// rebuilds the conversation from the recorded results, without paying for them twice.
import { connect, StepFailed, Worker } from "@corvo/sdk";
import { answerTicket } from "./jobs.ts";
import { callModel, type Message, maxCallCostUsd } from "./model.ts";
import { dollars, lookUpOrder, refund } from "./tools.ts";

// A short lease lets another worker take over quickly if this one crashes.
const worker = new Worker(connect(), { leaseSeconds: 10 });

worker.handle(answerTicket, async (ticket, job) => {
  const messages: Message[] = [{ role: "customer", text: ticket.text }];
  for (let turn = 1; ; turn++) {
    const { text, tool } = await job.step(
      `model-${turn}`,
      async (step) => {
        const { usage, ...reply } = await callModel(messages, (token) => step.write(token));
        step.usage(usage);
        return reply;
      },
      { reserveUsd: maxCallCostUsd },
    );
    if (!tool) return text;
    messages.push({ role: "assistant", text });

    if (tool.name === "lookUpOrder") {
      messages.push({ role: "tool", text: await job.step(`look-up-${turn}`, () => lookUpOrder(tool.order)) });
      continue;
    }
    try {
      await job.approval(`review-${turn}`, `Refund ${dollars(tool.cents)} for order ${tool.order}?`);
    } catch (error) {
      if (!(error instanceof StepFailed) || error.reason !== "rejected") throw error;
      messages.push({ role: "reviewer", text: error.error || "The refund was not approved." });
      continue;
    }
    const receipt = await job.step(`refund-${turn}`, (step) => refund(tool.order, tool.cents, step.key));
    messages.push({ role: "tool", text: receipt });
  }
});
await worker.run();
