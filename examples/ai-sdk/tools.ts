import { toolStep } from "@corvo/sdk/ai";
import { tool } from "ai";
import { z } from "zod";

export const tools = {
  lookUpOrder: tool({
    description: "Returns an order's item and price.",
    inputSchema: z.object({ order: z.number() }),
    execute: ({ order }) => ({ order, item: "teapot", usd: 40 }),
  }),
  refund: tool({
    description: "Refunds an order.",
    inputSchema: z.object({ order: z.number(), usd: z.number() }),
    needsApproval: true,
    execute({ order, usd }) {
      // Call your payment provider here, and give it this key.
      console.log(`Refunding order ${order} with the idempotency key ${toolStep()?.key}`);
      return `We have refunded $${usd}.`;
    },
  }),
};
