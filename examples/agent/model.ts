// A scripted model, so that the example needs no API key and always behaves the same way. To use a real model, replace
// the body of `callModel` with a streaming call to your provider.
import { setTimeout as sleep } from "node:timers/promises";
import type { Usage } from "@corvo/sdk";

export interface Message {
  role: "customer" | "assistant" | "tool" | "reviewer";
  text: string;
}

/** What the model says, and the tool that it wants to use. A reply without a tool is the final answer. */
interface Reply {
  text: string;
  tool?: { name: "lookUpOrder"; order: string } | { name: "refund"; order: string; cents: number };
}

/** The most that one call can cost. With a real model, calculate this from your limits on input and output tokens. */
export const maxCallCostUsd = 0.05;

export async function callModel(
  messages: Message[],
  onToken: (token: string) => void,
): Promise<Reply & { usage: Usage }> {
  const reply = script(messages);
  const tokens = reply.text.split(/(?= )/);
  for (const token of tokens) {
    onToken(token);
    await sleep(Number(process.env.TOKEN_DELAY_MS ?? 40));
  }
  return { ...reply, usage: { model: "scripted", inputTokens: 900, outputTokens: tokens.length, costUsd: 0.02 } };
}

function script(messages: Message[]): Reply {
  const order = /\d+/.exec(messages[0].text)?.[0];
  const { role, text } = messages[messages.length - 1];
  if (!order) return { text: "Please tell us your order number." };
  if (role === "customer")
    return { text: `Thank you for telling us. I am looking up order ${order}.`, tool: { name: "lookUpOrder", order } };
  if (role === "reviewer")
    return { text: "I will ask for a partial refund instead.", tool: { name: "refund", order, cents: 2000 } };
  if (text.startsWith("Refunded")) return { text: `We are sorry. ${text}` };
  return { text: "I will ask a colleague to approve a refund.", tool: { name: "refund", order, cents: 4000 } };
}
