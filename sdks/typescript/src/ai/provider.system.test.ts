// Durable agents with the AI SDK's real provider for OpenAI-compatible APIs, against a local server that streams, limits
// its rate and drops connections.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { afterEach, describe, expect, onTestFinished, test } from "vitest";
import { versions } from "../testing/ai-jobs.js";
import { serveJobs } from "../testing/jobs.js";

const { server, client, work, enqueue, start } = await serveJobs();

/** A request for the model has `messages`, and one for a tool has `key` and `input`. */
type Body = { messages?: { role: string; content: string }[]; key?: string; input?: object };

async function serveProvider(respond: (response: ServerResponse, body: Body, count: number) => unknown) {
  let count = 0;
  const provider = createServer(async (request, response) => {
    const body = (await json(request)) as Body;
    await respond(response.setHeader("Set-Cookie", "response-secret"), body, ++count);
  }).listen(0, "127.0.0.1");
  await once(provider, "listening");
  onTestFinished(() => void provider.close().closeAllConnections());
  return { url: `http://127.0.0.1:${(provider.address() as AddressInfo).port}`, requests: () => count };
}

const usage = { prompt_tokens: 30, completion_tokens: 10 };
const send = (response: ServerResponse, delta: object, finish_reason?: string) =>
  response.write(`data: ${JSON.stringify({ choices: [{ delta, finish_reason }], usage: finish_reason && usage })}\n\n`);

function finish(response: ServerResponse, content: string, calls: [string, object][] = []): void {
  send(response, { content });
  for (const [index, [name, input]] of calls.entries())
    send(response, { tool_calls: [{ index, id: `c${index}`, function: { name, arguments: JSON.stringify(input) } }] });
  send(response, {}, calls.length > 0 ? "tool_calls" : "stop");
  response.end("data: [DONE]\n\n");
}

const answer = (response: ServerResponse) =>
  response.end(JSON.stringify({ choices: [{ message: { content: "Hello" }, finish_reason: "stop" }], usage }));
const refuse = (response: ServerResponse, status: number, headers = {}) =>
  response.writeHead(status, headers).end(JSON.stringify({ error: { message: `Refused with ${status}` } }));

describe.each(versions)("ai $version", ({ version, durable, createProvider, packages }) => {
  const modelAt = (baseURL: string) => createProvider({ name: "local", baseURL, apiKey: "request-secret" })("small");
  const priced = { reserveUsd: 1, price: () => 0.25 };

  function startWorker(queue: string, providerUrl: string): ChildProcess {
    const args = [`${import.meta.dirname}/../testing/ai-worker.mjs`, ...packages, queue, providerUrl];
    const worker = spawn(process.execPath, args, { env: { CORVO_SERVER: server.url }, stdio: "inherit" });
    workers.push(worker);
    return worker;
  }
  const workers: ChildProcess[] = [];
  afterEach(() => {
    for (const worker of workers.splice(0)) worker.kill("SIGKILL");
  });

  test("a streaming agent with parallel tools and an approval survives kill -9 at every step", async () => {
    const queue = `killed-${version}`;
    const job = await enqueue(queue, 10);
    const [killedAt, repeated, refunds]: string[][] = [[], [], []];
    const recorded = async (step: string) =>
      (await job.steps()).some(({ name, state }) => name === step && state === "completed");
    const { url } = await serveProvider(async (response, { messages, key, input }) => {
      const turn = 1 + (messages ?? []).filter(({ role }) => role === "assistant").length;
      const step = key?.split("/").slice(2).join("/") ?? `model:${turn}`;
      if (await recorded(step)) repeated.push(step);
      if (step.includes("refund")) refunds.push(`${key} ${JSON.stringify(input)}`);
      if (messages) send(response, { content: `Turn ${turn} ` });
      if (!killedAt.includes(step)) {
        // The second of the parallel tools is still running when the first has been recorded.
        if (step === "tools:1/c1/tool:lookUp") {
          while (!response.destroyed && !(await recorded("tools:1/c0/tool:lookUp"))) await server.idle();
          if (response.destroyed) return;
        }
        if (messages) await job.next((entry) => entry.kind === "text" && entry.step === step);
        killedAt.push(step);
        return restart();
      }
      if (!messages) return response.end(JSON.stringify({ done: input }));
      if (turn === 3) return finish(response, `saw ${messages.filter(({ role }) => role === "tool").length} results.`);
      if (turn === 2) return finish(response, "refunds. ", [["refund", { usd: 5 }]]);
      finish(response, "looks. ", [
        ["lookUp", { order: 1 }],
        ["lookUp", { order: 2 }],
      ]);
    });
    let worker: ChildProcess | undefined;
    function restart(): void {
      worker?.kill("SIGKILL");
      worker = startWorker(queue, url);
      worker.once("exit", (code) => code !== null && void client.cancel(job.id, { force: true }));
    }
    restart();

    for await (const { kind, text, holdId } of client.output(job.id)) {
      if (kind !== "question") continue;
      expect([text, refunds]).toEqual(['Run refund with {"usd":5}?', []]);
      restart();
      await client.approve(job.id, { holdId });
    }
    expect(await job.end()).toMatchObject({ state: "completed", result: "Turn 3 saw 3 results." });
    expect(killedAt).toEqual([
      "model:1",
      "tools:1/c0/tool:lookUp",
      "tools:1/c1/tool:lookUp",
      "model:2",
      "tools:2/c0/tool:refund",
      "model:3",
    ]);
    expect(repeated).toEqual([]);
    expect(refunds).toEqual(Array(2).fill(`${job.id}/1/tools:2/c0/tool:refund {"usd":5}`));
    expect(await job.text()).toBe("Turn 1 looks. Turn 2 refunds. Turn 3 saw 3 results.");
  }, 120_000);

  test("three tools overlap while a fourth waits for approval, and a kill repeats no completed call", async () => {
    const queue = `overlap-${version}`;
    const job = await enqueue(queue);
    const calls: string[] = [];
    const overlapping = Promise.withResolvers<void>();
    const { url } = await serveProvider(async (response, { messages, key }) => {
      calls.push(key?.split("/").slice(3).join("/") ?? "model");
      if (messages?.length === 1) return finish(response, "", [["refund", {}], ...Array(3).fill(["lookUp", {}])]);
      if (messages) return finish(response, `${messages.filter(({ role }) => role === "tool").length} results`);
      if (calls.length === 4) overlapping.resolve();
      await overlapping.promise;
      await asked;
      response.end("{}");
    });
    const asked = job.next(({ kind }) => kind === "question");
    const first = startWorker(queue, url);
    const { holdId } = await asked;
    while ((await client.job(job.id)).state !== "held") await server.idle();
    expect((await job.names()).filter((name) => name.includes("refund"))).toEqual([]);
    first.kill("SIGKILL");
    await once(first, "exit");
    startWorker(queue, url);
    await client.approve(job.id, { holdId });
    expect(await job.end()).toMatchObject({ state: "completed", result: "4 results" });
    expect(calls.sort()).toEqual([
      "c0/tool:refund",
      "c1/tool:lookUp",
      "c2/tool:lookUp",
      "c3/tool:lookUp",
      "model",
      "model",
    ]);
  });

  test("twenty agents whose calls cost $1 make five calls under a budget of $5", async () => {
    const provider = await serveProvider(answer);
    const model = modelAt(provider.url);
    const queue = work(async (job) => {
      await job.waitFor("go");
      return (await durable(job, { reserveUsd: 1, price: () => 1 }).generateText({ model, prompt: "Hi" })).text;
    });
    await client.budgets.set({ queue }, { dailyUsd: 5 });
    const jobs = await Promise.all(Array.from({ length: 20 }, () => enqueue(queue)));
    await Promise.all(jobs.map(({ id }) => client.signal(id, "go", true)));
    const states = async () => (await Promise.all(jobs.map(({ id }) => client.job(id)))).map(({ state }) => state);
    await expect
      .poll(async () => (await states()).sort(), { timeout: 20_000 })
      .toEqual([...Array(5).fill("completed"), ...Array(15).fill("held")]);
    expect(provider.requests()).toBe(5);
  });

  test.each(["generateText", "streamText"] as const)(
    "a 429 snoozes %s for its Retry-After at no cost, and neither headers nor the prompt are stored",
    async (call) => {
      const times: number[] = [];
      const { url } = await serveProvider((response, _, count) => {
        times.push(Date.now());
        if (count === 1) return refuse(response, 429, { "Retry-After": "2" });
        return call === "streamText" ? finish(response, "Hello") : answer(response);
      });
      const settings = { model: modelAt(url), prompt: "prompt-secret" };
      const job = await start(async (job) => (await durable(job, priced)[call](settings)).text);
      const ended = await job.end();
      expect(ended).toMatchObject({ state: "completed", result: "Hello", errors: [], costUsd: 0.25 });
      expect(times[1] - times[0]).toBeGreaterThanOrEqual(2000);
      const steps = await job.steps();
      expect(steps).toMatchObject([{ usage: { model: "small", inputTokens: 30, outputTokens: 10 } }]);
      expect(
        JSON.stringify([steps, await job.output()], (_, one) => (typeof one === "bigint" ? 0 : one)),
      ).not.toContain("secret");
    },
  );

  test.each([
    ["dropped", (response: ServerResponse) => response.destroy()],
    ["closed early", (response: ServerResponse) => response.end()],
  ])("a stream that is %s is repeated and charged, and its text appears once", async (_, cut) => {
    const { url } = await serveProvider(async (response, _, count) => {
      send(response, { content: "Hel" });
      if (count > 1) return finish(response, "lo");
      await job.next(({ kind }) => kind === "text");
      cut(response);
    });
    const job = await start((job) => durable(job, priced).streamText({ model: modelAt(url), prompt: "secret" }).text);
    const ended = await job.end();
    expect(ended).toMatchObject({ state: "completed", result: "Hello", costUsd: 1.25 });
    expect(JSON.stringify(ended.errors)).not.toContain("secret");
    expect(await job.text()).toBe("Hello");
  });

  test("a stream that is cut off without a reservation parks a job with a budget", async () => {
    const { url } = await serveProvider((response) => {
      send(response, { content: "Hel" });
      response.end();
    });
    const settings = { model: modelAt(url), prompt: "Hi" };
    const queue = work((job) => durable(job, { price: () => 0.25 }).streamText(settings).text);
    await client.budgets.set({ queue }, { dailyUsd: 1 });
    const job = await enqueue(queue);
    expect(await job.end()).toMatchObject({ error: expect.stringMatching(/cost of step "model:1" is unknown/) });
  });

  test.each([
    { status: 401, maxRetries: undefined, requests: 3 },
    { status: 429, maxRetries: undefined, requests: 3 },
    { status: 503, maxRetries: 1, requests: 2 },
  ])("status $status with maxRetries $maxRetries ends the job after $requests requests", async (row) => {
    const provider = await serveProvider((response) => refuse(response, row.status));
    const settings = { model: modelAt(provider.url), prompt: "prompt-secret", maxRetries: row.maxRetries };
    const ended = await (await start((job) => durable(job, priced).streamText(settings).text)).end();
    expect(ended).toMatchObject({ state: "dead", costUsd: 0, error: expect.stringMatching(/"model:1".*Refused/) });
    expect(provider.requests()).toBe(row.requests);
    expect(JSON.stringify(ended.errors)).not.toContain("secret");
  });

  test("a forced cancellation closes the connection to the provider", async () => {
    const closed = Promise.withResolvers();
    const { url } = await serveProvider((response) => send(response.on("close", closed.resolve), { content: "Hel" }));
    const job = await start((job) => durable(job).streamText({ model: modelAt(url), prompt: "Hi" }).text);
    await job.next(({ kind }) => kind === "text");
    await client.cancel(job.id, { force: true });
    await closed.promise;
    expect(await job.end()).toMatchObject({ state: "cancelled" });
  });
});
