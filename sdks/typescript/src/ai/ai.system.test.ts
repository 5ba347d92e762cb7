// Durable agents with the AI SDK's scripted models, on a real server. A test stands in for a deploy by changing what its
// handler passes to the agent while the job is held.
import type { ToolSet } from "ai";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { type Durable, type DurableOptions, toolStep } from "../ai.js";
import { type JobContext, outcome, type StepFailed } from "../index.js";
import { versions } from "../testing/ai-jobs.js";
import { gate } from "../testing/events.js";
import { readAll, serveJobs } from "../testing/jobs.js";

const { client, start, work, enqueue } = await serveJobs();

type Part = { type: string; [field: string]: unknown };
const say = (text: string): Part => ({ type: "text", text });
const use = (toolName: string, input: object = {}, toolCallId = "a"): Part => ({
  type: "tool-call",
  toolName,
  toolCallId,
  input: JSON.stringify(input),
});
const tool = <Execute>(execute: Execute, more = {}) => ({ inputSchema: z.looseObject({}), execute, ...more });
const usage = { inputTokens: { total: 30, cacheRead: 20 }, outputTokens: { total: 10 } };
const failure = (pattern: RegExp, state = "dead") => ({ state, error: expect.stringMatching(pattern) });
const parked = (pattern: RegExp) => failure(pattern, "parked");

describe.each(versions)("ai $version", ({ version, ai, Mock, durable }) => {
  /** Returns a model that gives these responses in turn, and then repeats what its tools have told it. */
  function scripted(...turns: Part[][]) {
    const calls = vi.fn(({ prompt }: { prompt: { role: string; content: unknown }[] }) => {
      const results = prompt.flatMap(({ role, content }) => (role === "tool" ? (content as Part[]) : []));
      const heard = results.map(({ output }) => (output as Part).value);
      const turn = turns[prompt.filter(({ role }) => role === "assistant").length];
      const content = turn ?? [
        say(heard.map((one) => (typeof one === "string" ? one : JSON.stringify(one))).join("|")),
      ];
      return { content, usage, finishReason: { unified: "stop" }, warnings: [], response: { timestamp: new Date(7) } };
    });
    const pieces = (part: Part): Part[] =>
      part.type === "text"
        ? [
            { type: "text-start", id: "t" },
            ...[...(part.text as string)].map((delta) => ({ type: "text-delta", id: "t", delta })),
            { type: "text-end", id: "t" },
          ]
        : [part];
    const model = new Mock({
      doGenerate: async (request) => calls(request) as never,
      async doStream(request) {
        const { content, finishReason, response } = calls(request);
        const first = { type: "response-metadata", ...response };
        const chunks = [first, ...content.flatMap(pieces), { type: "finish", usage, finishReason }];
        return { stream: ai.simulateReadableStream({ chunks, initialDelayInMs: null, chunkDelayInMs: null }) as never };
      },
    });
    return Object.assign(model, { calls });
  }

  type Settings = { model: ReturnType<typeof scripted>; tools?: Record<string, object>; [name: string]: unknown };
  const agentOf = (settings: Settings) => new ai.ToolLoopAgent(settings as never);
  const full = (settings: Settings) => ({ prompt: "Hi", stopWhen: ai.stepCountIs(9), ...settings }) as never;
  const ways = {
    generateText: (one: Durable, settings: Settings) => one.generateText(full(settings)),
    streamText: (one: Durable, settings: Settings) => one.streamText(full(settings)),
    "agent.generate": (one: Durable, settings: Settings) => one.agent(agentOf(settings)).generate({ prompt: "Hi" }),
    "agent.stream": (one: Durable, settings: Settings) => one.agent(agentOf(settings)).stream({ prompt: "Hi" }),
  };

  describe("a sub-agent", () => {
    const ask = (job: JobContext, settings: Settings, options?: DurableOptions) =>
      durable(job, options).generateText(full(settings));
    /** Runs an agent whose only tool has reserved $2. */
    const delegate = (job: JobContext, execute: () => unknown) =>
      ask(job, { model: scripted([use("r")]), tools: { r: tool(execute) } }, { toolSteps: { r: { reserveUsd: 2 } } });

    test("stops when its tool ends, and its running call is charged", async () => {
      const [started, ended] = [gate<AbortSignal>(), gate<unknown>()];
      const [model, send] = [scripted([use("send")]), vi.fn()];
      const { doGenerate } = model;
      model.doGenerate = async (request) => {
        started.open(request.abortSignal!);
        await ended.promise;
        return doGenerate(request);
      };
      const job = await start(async (job) => {
        let leftover!: Promise<unknown>;
        await delegate(job, async () => {
          leftover = ask(job, { model, tools: { send: tool(send) } }, { reserveUsd: 0.5, price: () => 0.1 });
          await started.promise;
        });
        ended.open(undefined);
        return [(await started.promise).aborted, await leftover.then(() => "finished", String)];
      });
      expect(await job.end()).toMatchObject({ result: [true, expect.stringMatching(/has ended/)], costUsd: 0.5 });
      expect(send).not.toHaveBeenCalled();
    });

    test.each([1, 2])("without a reservation stops at its tool's amount, at depth %i", async (depth) => {
      const model = scripted([use("t")], [use("t")], [use("t")]);
      const job = await start(async (job) => {
        const inner = () => ask(job, { model, tools: { t: tool(() => 1) } }, { price: () => 1 });
        const middle = () => ask(job, { model: scripted([use("m")]), tools: { m: tool(inner) } });
        await delegate(job, async () => void (await (depth === 1 ? inner() : middle())));
      });
      expect(await job.end()).toMatchObject(failure(/used up the \$2/));
      expect(model.calls).toHaveBeenCalledTimes(2);
    });

    test("has other keys than the previous one in its tool", async () => {
      const keys = new Set<string>();
      const settings = { model: scripted([use("send")]), tools: { send: tool(() => keys.add(toolStep()!.key).size) } };
      const job = await start(async (job) => {
        await delegate(job, async () => (await ask(job, settings)).text + (await ask(job, settings)).text);
      });
      await job.end();
      expect(keys.size).toBe(2);
    });

    test("cannot have a tool that must never run twice", async () => {
      const settings = { model: scripted([use("send")]), tools: { send: tool(() => 1, { replay: "never" }) } };
      const job = await start(async (job) => {
        await delegate(job, async () => (await ask(job, settings)).text);
      });
      expect(await job.end()).toMatchObject(failure(/"send" has replay: "never"/));
    });
  });

  describe.each(Object.entries(ways))("%s", (way, call) => {
    const textOf = async (job: JobContext, settings: Settings, options?: DurableOptions) =>
      (await call(durable(job, options), settings)).text;
    const run = (settings: Settings, options?: DurableOptions) => start((job) => textOf(job, settings, options));
    const isStream = /stream/.test(way);

    test("parallel tools, a tool's error and an approval run once, and callbacks never see the suspension", async () => {
      const model = scripted([say("Wait. "), use("look"), use("pay", { usd: 5 }, "b"), use("broken", {}, "c")]);
      const look = vi.fn(() => "found");
      const pay = vi.fn(() => toolStep()!.key);
      const broken = vi.fn(() => Promise.reject(new RangeError("no such order")));
      const tools = { look: tool(look), pay: tool(pay, { needsApproval: true }), broken: tool(broken) };
      const [onStepFinish, onFinish, onError] = [vi.fn(), vi.fn(), vi.fn()];
      const price = vi.fn(() => 0.25);
      const job = await run({ model, tools, onStepFinish, onFinish, onError }, { reserveUsd: 1, price });
      const { text, holdId } = await job.question();
      expect(text).toBe('Run pay with {"usd":5}?');
      for (const one of [pay, onStepFinish, onFinish, onError]) expect(one).not.toHaveBeenCalled();
      await client.approve(job.id, { holdId });

      const { result, costUsd } = await job.end();
      expect((result as string).replace("RangeError: ", "").split("|").sort()).toEqual([
        "found",
        `${job.id}/1/tools:1/b/tool:pay`,
        "no such order",
      ]);
      expect([model.calls, look, pay, broken, onFinish].map(({ mock }) => mock.calls.length)).toEqual([2, 1, 1, 1, 1]);
      expect(costUsd).toBe(0.5);
      expect(price).toHaveBeenCalledWith(
        expect.objectContaining({ inputTokens: 30, cacheReadTokens: 20, outputTokens: 10 }),
      );
      expect((await job.names()).sort().join(" ")).toBe(
        "model:1 model:2 tools:1 tools:1/a/policy tools:1/a/tool:look tools:1/b/approval tools:1/b/policy tools:1/b/tool:pay tools:1/c/policy tools:1/c/tool:broken",
      );
      expect(await job.text()).toBe(isStream ? `Wait. ${result}` : "");
    });

    test("a tool's failed step reaches the handler, even on the last turn", async () => {
      const tools = { give: tool(() => outcome.discard({ cause: "no stock" })) };
      const job = await run({ model: scripted([use("give")]), tools, stopWhen: ai.stepCountIs(1) });
      expect(await job.end()).toMatchObject(failure(/Step "tools:1.a.tool:give" failed: no stock/));
    });

    test("calls that the AI SDK does not execute do not hold up the others", async () => {
      const tools = { look: tool(() => "found"), strict: tool(vi.fn(), { inputSchema: z.object({ id: z.string() }) }) };
      const model = scripted([use("missing"), use("look", {}, "b"), use("strict", {}, "c"), use("look", {}, "d")]);
      const experimental_repairToolCall = async ({ toolCall }: { toolCall: Part }) => toolCall;
      const job = await run({ model, tools, experimental_repairToolCall, toolCallConcurrency: 1 });
      expect(String((await job.end()).result).match(/found/g)).toHaveLength(2);
    });

    test("the model that prepareStep chooses is durable too, also if it is a string", async () => {
      const [model, other] = [scripted(), scripted([use("pay")])];
      vi.stubGlobal("AI_SDK_DEFAULT_PROVIDER", ai.customProvider({ languageModels: { other } }));
      onTestFinished(() => void vi.unstubAllGlobals());
      const prepareStep = ({ stepNumber }: { stepNumber: number }) => ({ model: stepNumber ? other : "other" });
      const job = await run({ model, prepareStep, tools: { pay: tool(() => "paid", { needsApproval: true }) } });
      await client.approve(job.id, { holdId: (await job.question()).holdId });
      expect(await job.end()).toMatchObject({ result: "paid" });
      expect([model.calls.mock.calls.length, other.calls.mock.calls.length]).toEqual([0, 2]);
    });

    test("a replay restores structured output, dates, binary data and the results of the provider's tools", async () => {
      const data = new Uint8Array([0, 255]);
      const file = { type: "file", mediaType: "image/png", data: version === 6 ? data : { type: "data", data } };
      const search = { toolCallId: "s", toolName: "search", providerExecuted: true, dynamic: true };
      const searched = [
        { ...use("search"), ...search },
        { type: "tool-result", result: "hit", ...search },
      ];
      const model = scripted([file, ...searched, use("read")], [say('{"total":5}')]);
      const value = { at: new Date(9), bytes: Buffer.from(data), id: 1n, url: new URL("a:b"), plain: { $date: "no" } };
      const toModelOutput = vi.fn(() => ({ type: "text", value: "short" }));
      const read = ai.dynamicTool(
        tool(
          async function* () {
            yield "loading";
            yield value;
          },
          { toModelOutput },
        ),
      );
      const output = ai.Output.object({ schema: z.object({ total: z.number() }) });
      const job = await start(async (job) => {
        const result = await call(durable(job), { model, tools: { read }, output });
        const [{ files, response, toolResults }] = await result.steps;
        await job.sleep("replay", 50);
        const outputs = toolResults.map((one) => one.output);
        expect([[...files[0].uint8Array], response.timestamp, outputs]).toEqual([
          [0, 255],
          new Date(7),
          ["hit", value],
        ]);
        return result.output;
      });
      expect(await job.end()).toMatchObject({ errors: [], result: { total: 5 } });
      expect(toModelOutput).toHaveBeenLastCalledWith(expect.objectContaining({ output: value }));
      expect(model.calls).toHaveBeenCalledTimes(2);
    });

    test("an error of the AI SDK itself fails the attempt", async () => {
      const prepareStep = ({ stepNumber }: { stepNumber: number }) =>
        stepNumber ? Promise.reject(new Error("a bug")) : {};
      const job = await run({ model: scripted([say("So"), use("look")]), tools: { look: tool(() => 1) }, prepareStep });
      expect(await job.end()).toMatchObject(parked(/a bug/));
    });

    test.each(["onStepFinish", "onFinish", "onInputAvailable"])(
      "the result waits for the steps in %s",
      async (name) => {
        const job = await start((job) => {
          const callback = async ({ stepNumber = "" }) => {
            await job.step(`title${stepNumber}`, () => 1);
            await job.sleep(`pause${stepNumber}`, 20);
            await job.step(`save${stepNumber}`, () => 1);
          };
          const tools = { look: tool(() => "found", { [name]: callback }) };
          return textOf(job, { model: scripted([use("look")]), tools, [name]: callback });
        });
        expect(await job.end()).toMatchObject({ result: "found", errors: [] });
        expect((await job.names()).filter((one) => /^save/.test(one))).toHaveLength(name === "onStepFinish" ? 2 : 1);
      },
    );

    test.each(["onStepFinish", "onFinish"])("an error in %s reaches the handler", async (name) => {
      const model = scripted([say("Hi")]);
      const save = (job: JobContext) => () => job.step("save", () => outcome.discard());
      const failed = await start((job) => textOf(job, { model, [name]: save(job) }));
      expect(await failed.end()).toMatchObject(failure(/Step "save" failed/));
      expect(await (await run({ model, [name]: () => JSON.parse("?") })).end()).toMatchObject(parked(/JSON/));
    });

    test("a tool that the run's signal cuts off is repeated with its key", async () => {
      const keys: string[] = [];
      const model = scripted([use("pay")]);
      const job = await start(async (job) => {
        const controller = new AbortController();
        function pay(_: unknown, { abortSignal }: { abortSignal: AbortSignal }) {
          if (keys.push(toolStep()!.key) === 1) controller.abort();
          abortSignal.throwIfAborted();
          return "paid";
        }
        const settings = { model, tools: { pay: tool(pay) } };
        const request = { prompt: "Hi", abortSignal: controller.signal };
        if (!way.startsWith("agent")) return textOf(job, { ...settings, ...request });
        return (await durable(job).agent(agentOf(settings))[isStream ? "stream" : "generate"](request)).text;
      });
      expect(await job.end()).toMatchObject({ result: "paid" });
      expect(keys).toEqual(Array(2).fill(`${job.id}/1/tools:1/a/tool:pay`));
    });

    test("the AI SDK's timeout fails the attempt", async () => {
      const hang = ({ abortSignal }: { abortSignal?: AbortSignal }) =>
        new Promise<never>((_, reject) => {
          abortSignal!.throwIfAborted();
          abortSignal!.addEventListener("abort", () => reject(abortSignal!.reason));
        });
      const model = Object.assign(scripted(), { doGenerate: hang, doStream: hang });
      const timed = { prompt: "Hi", timeout: 20 };
      const job = await start(async (job) => {
        if (!way.startsWith("agent")) return textOf(job, { model, ...timed });
        return (await durable(job).agent(agentOf({ model }))[isStream ? "stream" : "generate"](timed)).text;
      });
      expect(await job.end()).toMatchObject(failure(/timeout|aborted/i));
    });
  });

  const textOf = async (job: JobContext, settings: Settings, options?: DurableOptions) =>
    (await ways.generateText(durable(job, options), settings)).text;
  const run = (settings: Settings, options?: DurableOptions) => start((job) => textOf(job, settings, options));

  type Stream = ReturnType<typeof ways.streamText>;
  const readers: [string, (result: Stream) => unknown][] = [
    ["textStream", (result) => readAll(result.textStream)],
    ["fullStream", (result) => readAll(result.fullStream)],
    ["toUIMessageStream", (result) => readAll(result.toUIMessageStream())],
    ["consumeStream", (result) => result.consumeStream()],
    ["two promises", ({ text, usage: _ }) => text],
    ["toTextStreamResponse", (result) => result.toTextStreamResponse().text()],
    ["toUIMessageStreamResponse", (result) => result.toUIMessageStreamResponse().text()],
  ];
  test.each(readers)("a step that fails in onFinish throws StepFailed from %s", async (_, read) => {
    const job = await start(async (job) => {
      const onFinish = () => job.step("save", () => outcome.discard());
      await read(ways.streamText(durable(job), { model: scripted([say("Hi")]), onFinish }));
    });
    expect(await job.end()).toMatchObject(failure(/Step "save" failed/));
  });

  test("onFinish can await the result that waits for it", async () => {
    const job = await start(async (job) => {
      let seen = "";
      const onFinish = async () => (seen = await text);
      const { text }: Stream = ways.streamText(durable(job), { model: scripted([say("Hi")]), onFinish });
      return [await text, seen];
    });
    expect(await job.end()).toMatchObject({ result: ["Hi", "Hi"] });
  });

  test("a callback in an agent's call is guarded too", async () => {
    const job = await start((job) => {
      const onStepFinish = async () => void (await job.step("save", () => outcome.discard()));
      return durable(job)
        .agent(agentOf({ model: scripted() }))
        .generate({ prompt: "Hi", onStepFinish });
    });
    expect(await job.end()).toMatchObject(failure(/Step "save" failed/));
  });

  test("the run's timeout repeats a tool, and a tool's own timeout reaches the model", async () => {
    const hang = vi.fn((_, { abortSignal }) =>
      abortSignal.aborted
        ? Promise.reject(abortSignal.reason)
        : new Promise((_, reject) => (abortSignal.onabort = () => reject(abortSignal.reason))),
    );
    const settings = { model: scripted([use("hang")]), tools: { hang: tool(hang) } };
    const job = await run({ ...settings, timeout: 100 });
    expect(await job.end()).toMatchObject(failure(/timeout/));
    expect((await job.steps()).at(-1)).toMatchObject({ name: "tools:1/a/tool:hang", state: "failed" });
    if (version < 7) return;
    const own = await run({ ...settings, timeout: { totalMs: 60_000, toolMs: 5 } });
    expect(await own.end()).toMatchObject({ errors: [], result: expect.stringMatching(/timeout/) });
  });

  test("experimental_prepareStep can exclude a tool", async () => {
    const erase = vi.fn();
    const tools = { erase: tool(erase), look: tool(() => 1) };
    const experimental_prepareStep = () => ({ activeTools: ["look"] });
    await (await run({ model: scripted([use("erase")]), tools, experimental_prepareStep })).end();
    expect(erase).not.toHaveBeenCalled();
  });

  test("a repeated call without text replaces the text of the failed call", async () => {
    const model = scripted([use("look")]);
    const content = [say("Stale"), { type: "error", error: new Error("dropped") }];
    model.calls.mockReturnValueOnce({ ...model.calls({ prompt: [] }), content });
    const tools = { look: tool(() => "found") };
    const job = await start((job) => ways.streamText(durable(job), { model, tools }).text);
    expect(await job.text()).toBe("found");
  });

  test.each(["generateText", "streamText"] as const)("errors of %s store no prompt or headers", async (way) => {
    const secrets = { requestBodyValues: "top-secret", responseHeaders: { cookie: "top-secret" } };
    const refusal = () => new ai.APICallError({ message: "Refused", url: "", ...secrets });
    const retries = () =>
      new ai.RetryError({ message: "Refused", reason: "maxRetriesExceeded", errors: [refusal(), refusal()] });
    for (const settings of [
      { experimental_repairToolCall: () => Promise.reject(refusal()) },
      { experimental_repairToolCall: () => Promise.reject(retries()) },
      { prompt: undefined, messages: [{ role: "unknown", content: "top-secret" }] },
    ]) {
      const all = { model: scripted([use("missing")]), tools: { look: tool(() => 1) }, ...settings };
      const ended = await (await start(async (job) => (await ways[way](durable(job), all)).text)).end();
      expect(ended.error).toMatch(/Refused|Invalid (prompt|message)/);
      expect(JSON.stringify(ended.errors)).not.toContain("top-secret");
    }
  });

  test("a response that is too large parks the job", async () => {
    const job = await run({ model: scripted([say("x".repeat(4_000_000))]) });
    expect(await job.end()).toMatchObject(parked(/INVALID_STEP/));
  });

  test("a long stream is stored as one text", async () => {
    const model = scripted([say("x".repeat(7000))]);
    const job = await start(async (job) => (await ways.streamText(durable(job), { model }).text).length);
    expect(await job.end()).toMatchObject({ result: 7000 });
  });

  describe("approvals", () => {
    const inCents = z.looseObject({ usd: z.number().transform((usd) => usd * 1000) });

    test.each([
      ["short", ""],
      ["too long for a question", "x".repeat(5000)],
    ])("a deploy cannot change approved arguments that are %s", async (_, note) => {
      const pay = vi.fn();
      const tools: Record<string, object> = { pay: tool(pay, { needsApproval: true }) };
      const job = await run({ model: scripted([use("pay", { note, usd: 5 })]), tools });
      const { text, holdId } = await job.question();
      expect(text).toContain('"usd":5}');
      tools.pay = tool(pay, { needsApproval: true, inputSchema: inCents });
      await client.approve(job.id, { holdId });
      expect(await job.handedBack()).toMatch(/STEP_CHANGED.*"tools:1.a.approval"/);
      expect(pay).not.toHaveBeenCalled();
    });

    test("a rejection reaches the model, even if a deploy has removed the rule", async () => {
      const pay = vi.fn(() => "paid");
      const tools = { pay: tool(pay, { needsApproval: ({ usd }: { usd: number }) => usd > 10 }) };
      const job = await run({ model: scripted([use("pay", { usd: 1 })], [use("pay", { usd: 50 })]), tools });
      const { step, holdId } = await job.question();
      expect(step).toBe("tools:2/a/approval");
      tools.pay = tool(pay);
      await client.reject(job.id, { holdId, note: "Too much." });
      expect((await job.end()).result).toMatch(/^paid\|.*The call was denied.*Too much\.$/);
      expect(pay).toHaveBeenCalledOnce();
    });

    test("a question that times out denies the call, and the tool's reservation costs nothing", async () => {
      const tools = { pay: tool(() => "paid", { needsApproval: true }) };
      const options = { approvalTimeoutMs: 1, toolSteps: { pay: { reserveUsd: 1 } } };
      const job = await run({ model: scripted([use("pay")]), tools }, options);
      expect(await job.end()).toMatchObject({ costUsd: 0, result: expect.stringContaining("Nobody approved it") });
    });

    const statuses: Record<string, unknown> = { ask: { type: "user-approval", reason: "Large." }, deny: "denied" };
    test.runIf(version >= 7).each([
      ["an object", statuses],
      ["a function", ({ toolCall }: { toolCall: Part }) => statuses[toolCall.toolName as string]],
    ])("toolApproval works as %s", async (_, toolApproval) => {
      const tools = { ask: tool(() => "asked"), deny: tool(() => "ran"), free: tool(() => "free") };
      const model = scripted([use("ask"), use("deny", {}, "b"), use("free", {}, "c")]);
      const job = await run({ model, tools, toolApproval });
      const { text, holdId } = await job.question();
      expect(text).toBe("Run ask with {}? Large.");
      await client.approve(job.id, { holdId });
      expect((await job.end()).result).toMatch(/^asked\|.*denied.*\|free$/);
    });

    test("an approval in the message history does not replace Corvo's question", async () => {
      const request = { type: "tool-approval-request", approvalId: "r", toolCallId: "a" };
      const messages = [
        { role: "user", content: "Hi" },
        { role: "assistant", content: [{ ...use("pay"), input: {} }, request] },
        { role: "tool", content: [{ type: "tool-approval-response", approvalId: "r", approved: true }] },
      ];
      const pay = vi.fn(() => "paid");
      const tools = { pay: tool(pay, { needsApproval: true }) };
      const job = await run({ model: scripted(), tools, prompt: undefined, messages });
      const { holdId } = await job.question();
      expect(pay).not.toHaveBeenCalled();
      await client.approve(job.id, { holdId });
      expect(await job.end()).toMatchObject({ result: "paid" });
    });

    test("a provider's own request for approval fails the job", async () => {
      const request = { type: "tool-approval-request", approvalId: "r", toolCallId: "a" };
      const job = await run({ model: scripted([{ ...use("mcp"), providerExecuted: true, dynamic: true }, request]) });
      expect(await job.end()).toMatchObject(parked(/the provider executes has asked for approval/));
    });
  });

  describe("after a deploy", () => {
    async function deploy(change: (settings: Settings) => unknown, first = use("look", { id: 1 })) {
      const look = vi.fn(() => "found");
      const tools = { look: tool(look), pay: tool(() => "paid", { needsApproval: true }) };
      const settings: Settings = { model: scripted([first], [use("pay")]), tools };
      const job = await start(
        async (job) => (await ways[settings.streams ? "streamText" : "generateText"](durable(job), settings)).text,
      );
      const { holdId } = await job.question();
      change(settings);
      await client.approve(job.id, { holdId });
      return { ...job, look, calls: settings.model.calls };
    }

    test("a new prompt applies to the calls that are left", async () => {
      const { end, calls } = await deploy((settings) => (settings.prompt = "Hello again"));
      expect((await end()).result).toBe("found|paid");
      expect(calls.mock.calls.map((call) => JSON.stringify(call).includes("Hello again"))).toEqual([
        false,
        false,
        true,
      ]);
    });

    test.each<[string, (settings: Settings) => unknown]>([
      ["a removed tool", ({ tools }) => delete tools!.look],
      ["a stricter schema", ({ tools }) => Object.assign(tools!.look, { inputSchema: z.object({ id: z.string() }) })],
      ["a switch to streamText", (settings) => (settings.streams = true)],
    ])("%s has the job handed back", async (_, change) => {
      const job = await deploy(change);
      expect(await job.handedBack()).toMatch(/(STEP|HISTORY)_CHANGED.*"(tools|model):1"/);
    });

    test("a new tool does not run for a call that had failed as unknown", async () => {
      const added = vi.fn();
      const job = await deploy(({ tools }) => (tools!.added = tool(added)), use("added"));
      expect(await job.handedBack()).toMatch(/HISTORY_CHANGED/);
      expect(added).not.toHaveBeenCalled();
    });
  });

  test("a repaired call is recorded, even if the repair changes its ID", async () => {
    const repair = vi.fn(async ({ toolCall }) => ({ ...toolCall, toolName: "pay", toolCallId: "new" }));
    const tools = { pay: tool(() => "paid", { needsApproval: true }) };
    const job = await run({ model: scripted([use("pai")]), tools, experimental_repairToolCall: repair });
    await client.approve(job.id, { holdId: (await job.question()).holdId });
    expect(await job.end()).toMatchObject({ result: "paid" });
    expect(repair).toHaveBeenCalledOnce();
  });

  test("calls with the same ID or a very long one get their own steps", async () => {
    const long = "é".repeat(300);
    const ids = ["a", "a", `${long}1`, `${long}2`];
    const model = scripted(ids.map((id, n) => use("echo", { n }, id)));
    const job = await run({ model, tools: { echo: tool(({ n }: { n: number }) => n) } });
    expect(await job.end()).toMatchObject({ result: "0|1|2|3" });
    expect((await job.names()).filter((name) => /^tools:1.[0-9a-f]{32}.tool:echo$/.test(name))).toHaveLength(2);
  });

  test("a tool's outcome retries its step with the same key, and a circular result parks the job", async () => {
    const keys: string[] = [];
    function flaky() {
      if (keys.push(toolStep()!.key) === 1) throw outcome.retry();
      const circular: object[] = [];
      circular.push(circular);
      return circular;
    }
    const job = await run({ model: scripted([use("flaky")]), tools: { flaky: tool(flaky) } });
    expect(await job.end()).toMatchObject(parked(/tool:flaky".*circular/));
    expect(keys).toEqual(Array(2).fill(`${job.id}/1/tools:1/a/tool:flaky`));
  });

  test("a tool that its step's timeout aborts is retried, unless it must never run again", async () => {
    const slow = vi.fn((_, { abortSignal }) => new Promise((_, reject) => (abortSignal.onabort = reject)));
    for (const [replay, calls] of [
      ["safe", 3],
      ["never", 1],
    ] as const) {
      const tools = { slow: tool(slow.mockClear(), { replay }) };
      const job = await run({ model: scripted([use("slow")]), tools }, { toolSteps: { slow: { timeoutMs: 5 } } });
      expect(await job.end()).toMatchObject(failure(/time limit/));
      expect(slow).toHaveBeenCalledTimes(calls);
    }
  });

  test("a step inside a tool parks the job", async () => {
    const model = scripted([use("nest")]);
    const job = await start((job) => textOf(job, { model, tools: { nest: tool(() => job.sleep("inner", 1)) } }));
    expect(await job.end()).toMatchObject(parked(/OVERLAPPING_CALLS/));
  });

  test("runs in a row are numbered, and runs that overlap need branches", async () => {
    const settings = { model: scripted([say("Hi")]) };
    const job = await start(async (job) => {
      await textOf(job, settings);
      await ways.streamText(durable(job), settings).text;
      await job.map("both", ["left", "right"], (name, job) => textOf(job, settings, { name }));
      await Promise.all([textOf(job, settings), textOf(job, settings)]);
    });
    expect(await job.end()).toMatchObject(parked(/OVERLAPPING_CALLS/));
    expect(await job.names()).toEqual([
      "model:1",
      "run#2:model:1",
      "both",
      "both/0/left:model:1",
      "both/1/right:model:1",
    ]);
  });

  describe("a sub-agent", () => {
    function delegate(inner: ToolSet[string] | object, options: DurableOptions) {
      const helper = { model: scripted([use("inner")]), tools: { inner } };
      return start((job) => {
        const research = tool(() => ways.streamText(durable(job, options), helper).text);
        return textOf(job, { model: scripted([use("research")]), tools: { research } }, options);
      });
    }
    const toolSteps = { research: { reserveUsd: 5 } };

    test.each([
      [() => 0.25, 0.5],
      [undefined, 2],
    ])("runs inside its tool's step, which pays for it", async (price, costUsd) => {
      const job = await delegate(
        tool(() => toolStep()!.key),
        { reserveUsd: 1, price, toolSteps },
      );
      expect(await job.end()).toMatchObject({ result: `${job.id}/1/tools:1/a/tool:research/tools:1/a/tool:inner` });
      expect((await job.steps())[3]).toMatchObject({
        name: "tools:1/a/tool:research",
        usage: { costUsd, inputTokens: 60 },
      });
      expect(await job.text()).toBe("");
    });

    test("stops before a call that its tool's reservation does not cover", async () => {
      const price = vi.fn(() => 3);
      const job = await delegate(tool(vi.fn()), { reserveUsd: 3, price, toolSteps });
      expect(await job.end()).toMatchObject(failure(/used up the \$5/));
      expect(price).toHaveBeenCalledTimes(2);
    });

    test("cannot spend without a reservation, or pass an approval", async () => {
      const inner = vi.fn();
      expect(await (await delegate(tool(inner), { reserveUsd: 1 })).end()).toMatchObject(failure(/toolSteps/));
      const asking = await delegate(tool(inner, { needsApproval: true }), {});
      expect(await asking.end()).toMatchObject(failure(/"inner" needs approval/));
      expect(inner).not.toHaveBeenCalled();
    });
  });

  test.each<[string, DurableOptions["price"], number]>([
    ["is missing", undefined, 1],
    ["is unknown", () => undefined, 1],
    ["is not a number", () => Number.NaN, 1],
    ["throws", () => JSON.parse("?"), 1],
    ["is zero", () => 0, 0],
  ])("if the price %s, the response is kept", async (_, price, costUsd) => {
    const job = await run({ model: scripted([say("Hi")]) }, { reserveUsd: 1, price });
    expect(await job.end()).toMatchObject({ result: "Hi", errors: [], costUsd });
    expect((await job.steps())[0].usage?.inputTokens).toBeGreaterThan(0);
    expect((await job.output()).filter(({ level }) => level === "warn")).toHaveLength(costUsd);
  });

  test("a call without a count of tokens is charged its reservation", async () => {
    const model = scripted();
    const silent = { ...model.calls({ prompt: [] }), usage: { inputTokens: {}, outputTokens: {} } };
    model.calls.mockReturnValue(silent as never);
    const job = await run({ model }, { reserveUsd: 1, price: ({ outputTokens }) => outputTokens / 100 });
    expect(await job.end()).toMatchObject({ state: "completed", costUsd: 1 });
  });

  test("under a budget, an unknown cost parks the job, which goes on once its calls have a price", async () => {
    const model = scripted([use("look")]);
    let price: DurableOptions["price"];
    const queue = work((job) => textOf(job, { model, tools: { look: tool(() => "found") } }, { price }));
    await client.budgets.set({ queue }, { dailyUsd: 1 });
    const job = await enqueue(queue);
    expect(await job.end()).toMatchObject(parked(/"model:1".*"price"/));
    price = () => 0;
    await client.retry(job.id);
    expect(await client.finished(job.id)).toMatchObject({ result: "found" });
    expect(model.calls).toHaveBeenCalledTimes(2);
  });

  test("a handler can fall back to another model when a budget rejects a call", async () => {
    const queue = work((job) =>
      textOf(job, { model: scripted([say("large")]) }, { reserveUsd: 2 }).catch(async (error: StepFailed) => [
        error.reason,
        await textOf(job, { model: scripted([say("small")]) }, { reserveUsd: 0.5 }),
      ]),
    );
    await client.budgets.set({ queue }, { dailyUsd: 1, onExceed: "reject" });
    expect(await (await enqueue(queue)).end()).toMatchObject({ result: ["exhausted", "small"] });
  });

  test.each<[object, object, RegExp]>([
    [{ reserveUSD: 1 }, {}, /Unknown option "reserveUSD"/],
    [{ reserveUsd: -1 }, {}, /Invalid reserveUsd/],
    [{ price: 1 }, {}, /Invalid price/],
    [{ toolSteps: { look: { undo() {} } } }, {}, /Unknown option "undo" in toolSteps.look/],
    [{ toolSteps: { lok: {} } }, { tools: {} }, /toolSteps names "lok"/],
    [{}, { experimental_toolCallers: {} }, /cannot replay experimental_toolCallers/],
  ])("rejects the options %j %j before it calls the model", async (options, settings, error) => {
    const model = scripted();
    expect(await (await run({ model, ...settings }, options)).end()).toMatchObject({
      error: expect.stringMatching(error),
    });
    expect(model.calls).not.toHaveBeenCalled();
  });
});
