// A scripted model, so that the example needs no API key. Replace it with a real one, such as `openai("gpt-5")`.
import { simulateReadableStream } from "ai";
import { MockLanguageModelV4 } from "ai/test";

const script = [
  { text: "Let me look at your order.", toolName: "lookUpOrder", input: '{"order":1042}' },
  { text: "I will ask for a refund.", toolName: "refund", input: '{"order":1042,"usd":40}' },
];
const usage = {
  inputTokens: { total: 2000, noCache: 2000, cacheRead: 0, cacheWrite: 0 },
  outputTokens: { total: 200, text: 200, reasoning: 0 },
};

export const model = new MockLanguageModelV4({
  async doStream({ prompt }) {
    const results = prompt.filter(({ role }) => role === "tool");
    const isRefunded = JSON.stringify(results).includes("We have refunded");
    const answer = isRefunded ? "Your refund is on its way." : "I am sorry, but we cannot refund this order.";
    const { text, ...call } = script[results.length] ?? { text: answer };
    const stream = simulateReadableStream({
      chunkDelayInMs: 10,
      chunks: [
        { type: "text-start" as const, id: "text" },
        ...text.split(/(?= )/).map((delta) => ({ type: "text-delta" as const, id: "text", delta })),
        { type: "text-end" as const, id: "text" },
        ...(call.toolName ? [{ type: "tool-call" as const, toolCallId: "call_1", ...call }] : []),
        { type: "finish" as const, finishReason: { unified: "stop" as const, raw: "stop" }, usage },
      ],
    });
    return { stream };
  },
});
