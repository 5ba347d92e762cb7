// A worker with a streaming agent, for ai/provider.system.test.ts. It loads the built SDK, and its arguments are the
// packages of the AI SDK and of its provider, the queue, and the URL of the fake provider, which also serves the tools.
import { registerHooks } from "node:module";

const [framework, provider, queue, baseURL] = process.argv.slice(2);
registerHooks({ resolve: (name, context, next) => next(name === "ai" ? framework : name, context) });

const { connect, Worker } = await import("@corvo/sdk");
const { durable, toolStep } = await import("@corvo/sdk/ai");
const { jsonSchema, ToolLoopAgent } = await import("ai");
const { createOpenAICompatible } = await import(provider);

const remote = {
  inputSchema: jsonSchema({ type: "object" }),
  async execute(input) {
    const body = JSON.stringify({ key: toolStep().key, input });
    return (await fetch(`${baseURL}/tool`, { method: "POST", body })).json();
  },
};
const support = new ToolLoopAgent({
  model: createOpenAICompatible({ name: "local", baseURL })("small"),
  tools: { lookUp: remote, refund: { ...remote, needsApproval: true } },
});

await new Worker(connect(), { leaseSeconds: 3 })
  .handle(queue, async (prompt, job) => (await durable(job).agent(support).stream({ prompt })).text)
  .run();
