// Runs an agent with an approval in each of the ways that `@corvo/sdk/ai` offers.
import { connect, Worker } from "@corvo/sdk";
import { durable, toolStep } from "@corvo/sdk/ai";
import { simulateReadableStream, stepCountIs, ToolLoopAgent, tool } from "ai";
import { MockLanguageModelV3 } from "ai/test";
import { z } from "zod";

let calls = 0;
const keys: unknown[] = [];
// Early releases of version 6 execute a stream's first call before they have read the second.
const toolCalls = ["a", "b"].map((id) => ({ type: "tool-call", toolCallId: id, toolName: "pay", input: '{"usd":5}' }));
const end = { finishReason: { unified: "stop" }, usage: { inputTokens: {}, outputTokens: {} }, warnings: [] };
const respond = (): object[] => (++calls % 2 === 1 ? toolCalls : []);
const model = new MockLanguageModelV3({
  doGenerate: async () => ({ content: respond(), ...end }) as never,
  doStream: async () => ({
    stream: simulateReadableStream({ chunks: [...respond(), { type: "finish", ...end }] as never[] }),
  }),
});
const pay = tool({
  inputSchema: z.object({ usd: z.number() }),
  needsApproval: true,
  execute({ usd }) {
    keys.push(toolStep()!.key);
    return 2 * usd;
  },
});
const settings = { model, tools: { pay }, stopWhen: stepCountIs(5) };

async function main() {
  const client = connect();
  const queue = `ai-${process.pid}`;
  const worker = new Worker(client).handle(queue, async (_, job) => {
    const { generateText, streamText, agent } = durable(job);
    const runs = [
      (await generateText({ ...settings, prompt: "Pay" })).steps,
      await streamText({ ...settings, prompt: "Pay" }).steps,
      await (await agent(new ToolLoopAgent(settings)).stream({ prompt: "Pay" })).steps,
    ];
    const outputs: number[] = runs.map((steps) => steps[0]!.staticToolResults[0]!.output);
    // @ts-expect-error The tool returns a number.
    runs[0]![0]!.staticToolResults[0]!.output satisfies string;
    return outputs.join(" ");
  });
  const running = worker.run();
  const { id } = await client.enqueue(queue, {}, { maxAttempts: 1 });
  for await (const { kind, holdId } of client.output(id)) if (kind === "question") await client.approve(id, { holdId });
  const { state, result, errors } = await client.job(id);
  console.log(`${state} ${result}, with ${calls} model calls and ${keys.length} payments`, errors);
  worker.stop();
  await running;
  client.close();
}
void main();
