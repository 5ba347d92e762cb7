// Runs `corvo mcp` as a process, and talks to it with the official MCP client.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import {
  Client,
  type ClientOptions,
  StreamableHTTPClientTransport,
  type Transport,
} from "@modelcontextprotocol/client";
import { TasksClientExtension } from "@modelcontextprotocol/client/ext/tasks";
import { StdioClientTransport } from "@modelcontextprotocol/client/stdio";
import { InMemoryTaskStore } from "@modelcontextprotocol/server/ext/tasks";
import { beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { serve, type TestServer, temporaryDirectory } from "../../../server/test/harness.js";
import { corvo } from "../../../server/test/process.js";
import { Rest } from "../../../server/test/rest.js";
import { withoutSearch } from "../../../server/test/small-files.js";
import { completeStep } from "../../../server/test/step-updates.js";
import { available } from "../../../tools/testing/available.js";
import { exitCodes, Failure } from "../src/core/failure.js";
import { waitForResult } from "../src/mcp/job-tools.js";
import { runCli } from "./support/run-cli.js";

const adminKey = "the-admin-password";
const inputSchema = { type: "object", properties: { topic: { type: "string" } }, required: ["topic"] };
const research = { name: "research", description: "Researches a topic.", queue: "research", inputSchema };
const toolsFile = join(temporaryDirectory(), "tools.json");

let server: TestServer;
let rest: Rest;
beforeAll(async () => {
  server = await serve({ "admin-password": adminKey, "strict-requests": "true" });
  rest = server.rest.with({ "X-API-Key": adminKey });
  writeFileSync(toolsFile, JSON.stringify([research]));
});

const envFor = ({ url }: TestServer) => ({ CORVO_SERVER: url, CORVO_API_KEY: adminKey });
const overStdio = (...flags: string[]) =>
  new StdioClientTransport({ command: process.execPath, args: [corvo, "mcp", ...flags], env: envFor(server) });

/** Starts the command with `--http`, and returns its port. */
async function listen(upstream: TestServer, address: string): Promise<number> {
  const child = spawn(process.execPath, [corvo, "mcp", "--http", address, "--tools", toolsFile], {
    env: envFor(upstream),
  });
  onTestFinished(() => void child.kill());
  return Number(/:(\d+)\/mcp/.exec(String(await once(child.stderr, "data")))![1]);
}

async function connect(transport: Transport, options?: ClientOptions) {
  const client = new Client({ name: "test", version: "1" }, options);
  onTestFinished(() => client.close());
  await client.connect(transport);
  return client;
}

/** Returns a tool's result as text, which starts with "error:" if the tool failed. */
async function call(client: Client, name: string, args: Record<string, unknown> = {}): Promise<string> {
  const { content, isError } = await client.callTool({ name, arguments: args });
  return `${isError ? "error: " : ""}${(content[0] as { text: string }).text}`;
}

async function connectWithTasks(port: number, role: string) {
  const { api_key } = (await rest.post("auth/keys", { name: role, role })).json;
  const requestInit = { headers: { Authorization: `Bearer ${api_key}` } };
  const tasks = new TasksClientExtension();
  await connect(new StreamableHTTPClientTransport(new URL(`http://127.0.0.1:${port}/mcp`), { requestInit }), {
    extensions: [tasks],
    capabilities: { elicitation: { form: {} } },
    versionNegotiation: { mode: "auto" },
  });
  return tasks;
}

/** Calls the tool, and acts as a worker that asks a question. */
async function startTaskWithQuestion(tasks: TasksClientExtension): Promise<string> {
  const outcome = await tasks.callTool({ name: "research", arguments: { topic: "crows" } });
  const { job_id, fence } = await rest.take("research");
  expect(outcome).toMatchObject({ task: { taskId: job_id, status: "working" } });
  const start = [{ name: "review", kind: "question", wait: { question: "Buy the paper?" } }];
  await rest.post("steps", { updates: [{ job_id, fence, start, suspend: {} }] });
  return job_id;
}

test("by default an agent can find out why a job failed, and can change nothing", async () => {
  await rest.add("mail", { payload: "x".repeat(100_000) });
  const { job_id, fence } = await rest.take("mail");
  await completeStep(rest, { job_id, fence }, "render");
  await rest.post(`fail/${job_id}`, { error: "SMTP timeout", reason: "discarded" });
  await server.idle();
  const client = await connect(overStdio());
  const json = async (name: string, args = {}) => JSON.parse(await call(client, name, args));

  const { tools } = await client.listTools();
  expect(tools.map(({ name }) => name).join(" ")).toBe(
    "overview list_queues search_jobs count_jobs get_job explain_job error_groups",
  );
  const { jobs, needs_attention } = await json("overview");
  expect(jobs.dead).toBe(1);
  expect(needs_attention).toContainEqual(expect.objectContaining({ kind: "dying", subject: "mail" }));
  expect(await json("list_queues")).toMatchObject([{ name: "mail" }]);
  expect(await json("search_jobs", { state: ["dead"], hold_kind: ["question"] })).toMatchObject({ jobs: [] });
  expect(await json("count_jobs", { filter: { state: ["dead"] }, by: ["queue"] })).toMatchObject({
    counts: [{ value: "mail", count: 1 }],
  });
  expect(await json("search_jobs", { state: ["dead"] })).toMatchObject({ jobs: [{ id: job_id }] });
  expect(await json("explain_job", { job_id })).toMatchObject({ state: "dead" });
  expect(await call(client, "error_groups")).toContain("SMTP timeout");
  expect(await json("get_job", { job_id })).toMatchObject({
    job: { payload: expect.stringContaining("[Truncated"), errors: [{ error: "SMTP timeout" }] },
    latest_steps: [{ name: "render" }],
    latest_output: [{ kind: "end" }],
  });
  expect(await call(client, "search_jobs", { status: "dead" })).toMatch(/^error: .*status/s);
  await expect(call(client, "retry_job", { job_id })).rejects.toThrow("retry_job");

  const { api_key } = (await rest.post("auth/keys", { name: "agent", role: "on-call" })).json;
  const env = { ...envFor(server), CORVO_API_KEY: api_key };
  const onCall = await connect(new StdioClientTransport({ command: process.execPath, args: [corvo, "mcp"], env }));
  expect(JSON.parse(await call(onCall, "get_job", { job_id }))).toMatchObject({
    job: { payload: null, hidden_fields: ["payload"], errors: [{ error: "SMTP timeout" }] },
    latest_output: expect.stringContaining("data:read"),
  });
});

test("with the flags, an agent operates jobs and queues, and gets a job's result without the tasks extension", async () => {
  const client = await connect(overStdio("--allow-writes", "--tools", toolsFile));
  const { job_id } = JSON.parse(await call(client, "enqueue", { queue: "orders", payload: { id: 7 } }));
  expect(await call(client, "signal_job", { job_id, name: "paid" })).toContain(JSON.stringify({ job_id }));
  expect(await call(client, "cancel_job", { job_id })).toMatch(/^error: .*if_state/s);
  await call(client, "cancel_job", { job_id, if_state: ["pending"] });
  expect(await call(client, "signal_job", { job_id, name: "paid" })).toMatch(/^error: /);
  await call(client, "retry_job", { job_id, if_state: ["cancelled"] });
  await call(client, "pause_queue", { name: "orders" });
  expect(await call(client, "explain_job", { job_id })).toContain("queue_paused");
  await call(client, "resume_queue", { name: "orders" });
  const { fence, ...taken } = await rest.take("orders");
  expect(taken).toMatchObject({ job_id, payload: { id: 7 } });
  await completeStep(rest, { job_id, fence }, "charge");
  await rest.post(`ack/${job_id}`, { fence });
  const completed = { job_id, if_state: ["completed"] };
  expect(await call(client, "retry_job", completed)).toMatch(/^error: .*has completed.*as.new/);

  expect(await call(client, "research", {})).toMatch(/^error: .*topic/s);
  const result = call(client, "research", { topic: "crows" });
  await rest.post(`ack/${(await rest.take("research")).job_id}`, { result: "x".repeat(40_000) });
  expect(await result).toMatch(/^x{32768}\n\[Truncated/);
  const ofDeleted = call(client, "research", { topic: "ravens" });
  await rest.delete(`jobs/${(await rest.take("research")).job_id}`);
  expect(await ofDeleted).toMatch(/^error: .*was deleted/);
});

test("a client that cannot wait any longer gets the job's ID", async () => {
  const result = await waitForResult({} as never, new InMemoryTaskStore(), "job_1", AbortSignal.abort());
  expect(result.content).toMatchObject([{ text: expect.stringMatching(/job_1 has not finished.*get_job/) }]);
});

test("a wait outlasts a rate limit, because an agent would answer the error by starting the job again", async () => {
  const limit = new Failure(exitCodes.limit, "rate limit exceeded");
  const client = { call: vi.fn().mockRejectedValueOnce(limit) };
  const store = { get: async () => ({ status: "completed", result: "done" }) };
  expect(await waitForResult(client as never, store as never, "job_1", new AbortController().signal)).toBe("done");
});

test("tasks ask only callers who may approve, and belong to the key that created them", async () => {
  const port = await listen(server, "0");
  const [operator, app] = [await connectWithTasks(port, "operator"), await connectWithTasks(port, "app")];
  const [id, appsId] = [await startTaskWithQuestion(operator), await startTaskWithQuestion(app)];
  for (const foreign of [appsId, await rest.add("other"), "job_0", "../queues"])
    await expect(operator.cancel(foreign)).rejects.toMatchObject({ code: -32602 });
  // Neither a copy of the task's tags nor a key with the same name makes a job the operator's task.
  const { tags, creator } = await rest.job(id);
  const { api_key } = (await rest.post("auth/keys", { name: "operator", role: "worker" })).json;
  const forger = server.rest.with({ "X-API-Key": api_key });
  for (const more of [{}, { creator: (await forger.get("auth/whoami")).json.caller_id }])
    await expect(operator.get(await forger.add("research", { tags, delay: "1h", ...more }))).rejects.toMatchObject({
      code: -32602,
    });
  expect((await forger.post("enqueue", { queue: "research", tags, creator })).json.field).toBe("creator");
  expect(await app.get(appsId)).toMatchObject({ status: "working", statusMessage: expect.stringContaining("review") });
  await app.cancel(appsId);
  expect((await app.get(appsId)).status).toBe("cancelled");

  const task = await operator.get(id);
  const [[key, request]] = Object.entries(task.status === "input_required" ? task.inputRequests : {});
  expect(request.params).toMatchObject({ message: "Buy the paper?" });
  await expect(operator.update(id, { [key]: { action: "accept", content: {} } })).rejects.toMatchObject({
    code: -32602,
  });
  expect(key).toBe((await rest.get(`jobs/${id}`)).json.holds[0].id);
  await operator.update(id, { hold_earlier: { action: "decline" } });
  await operator.update(id, { [key]: { action: "accept", content: { approve: true, note: "Go on" } } });
  expect((await rest.get(`jobs/${id}/steps`)).json.steps).toMatchObject([
    { state: "completed", actor: "operator", note: "Go on" },
  ]);
  const { fence } = await rest.take("research");
  const start = [{ name: "more", kind: "call", child: { queue: "research", payload: {} } }];
  await rest.post("steps", { updates: [{ job_id: id, fence, start }] });
  const child = await rest.take("research");
  await expect(operator.cancel(child.job_id)).rejects.toMatchObject({ code: -32602 });
  await rest.post(`fail/${id}`, { error: "The paper is gone", reason: "discarded" });
  await rest.post(`release/${child.job_id}`, { fence: child.fence }); // The job ends when its child has left its worker.
  expect(await operator.get(id)).toMatchObject({ status: "completed", result: { isError: true } });
});

test("HTTP rejects web pages and wrong keys without blocking its machine, and never exposes a server that has no keys", async () => {
  async function statusOf(port: number, headers: Record<string, string> = {}): Promise<number> {
    const http = new Rest(port).with({
      Accept: "application/json, text/event-stream",
      "Content-Type": "application/json",
      ...headers,
    });
    return (await http.post("/mcp", { jsonrpc: "2.0", id: 1, method: "tools/list" }).finally(() => http.close()))
      .status;
  }
  const open = await serve(withoutSearch);
  const [keyed, local, remote] = await Promise.all([listen(server, "0"), listen(open, "0"), listen(open, "0.0.0.0:0")]);
  expect(await statusOf(keyed)).toBe(401);
  for (let i = 0; i < 22; i++)
    for (const key of [`guess-${i}`, `corvo_${String(i).padStart(43, "x")}`])
      expect(await statusOf(keyed, { Authorization: `Bearer ${key}` })).toBe(401);
  expect((await rest.get("queues")).status).toBe(200);
  expect(await statusOf(local)).toBe(200);
  expect(await statusOf(local, { Origin: "https://evil.example" })).toBe(403);
  expect(await statusOf(local, { Host: "evil.example" })).toBe(403);
  expect(await statusOf(local, { "X-Forwarded-For": "203.0.113.7" })).toBe(401);
  expect(await statusOf(remote, { Authorization: "Bearer anything" })).toBe(401);
  if (!available("root on Linux, to act as a second user", process.platform === "linux" && process.getuid?.() === 0))
    return;
  const { stdout } = await promisify(execFile)("curl", ["-s", "--json", "{}", `http://127.0.0.1:${local}/mcp`], {
    uid: 65534,
  });
  expect(stdout).toContain("need an API key");
});

test.each([
  [{ ...research, queue: undefined }, "[0].queue"],
  [{ ...research, name: "get_job" }, "already a tool called get_job"],
])("a mistake in the list of tools is named", async (tool, message) => {
  const outcome = await runCli(["mcp", "--tools", "tools.json"], { files: { "tools.json": JSON.stringify([tool]) } });
  expect(outcome).toMatchObject({ code: 2, err: expect.stringContaining(message) });
});

test("an integer beyond 2^53 is rejected in arguments, and stays exact in a result", async () => {
  const client = await connect(overStdio("--allow-writes", "--tools", toolsFile));
  expect(await call(client, "enqueue", { queue: "ids", payload: { ids: [1, 2 ** 53] } })).toMatch(
    /^error: The number in "payload.ids.1" .* Send it as a string/,
  );
  expect(await call(client, "research", { topic: "crows", id: -(2 ** 60) })).toMatch(/^error: The number in "id"/);
  const result = call(client, "research", { topic: "crows", id: Number.MAX_SAFE_INTEGER });
  const { job_id, payload } = (await rest.post("fetch", { queues: ["research"], worker_id: "w", timeout: 30 })).json;
  expect(payload.id).toBe(Number.MAX_SAFE_INTEGER);
  await runCli(["job", "ack", job_id, "--result", '{"id":9007199254740993}'], { env: envFor(server) });
  expect(await result).toBe('{"id":9007199254740993}');
});
