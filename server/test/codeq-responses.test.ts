import { expect, test } from "vitest";
import { scaled } from "../../tools/scale.js";
import { serveCodeq } from "./codeq-server.js";

// The responses to create, claim and result must have the same bytes as a later read of the task.

const ascii = Array.from({ length: 128 }, (_, code) => String.fromCharCode(code));
const texts = [...scaled([ascii.join(""), '"', "<", "\\"], ascii), "é\u2028😀", "long".repeat(3000)];

test("a task and its result have the same bytes as when they are read", async () => {
  const server = await serveCodeq();
  const pass = async (text: string, i: number): Promise<void> => {
    const tenant = i % 2 === 0 ? "" : "-of-acme";
    const [producer, worker] = [server.as(`producer${tenant}`), server.as(`worker${tenant}`)];
    const command = /^[ -~]$|^é/.test(text) ? `C${text}${i}` : `c${i}`;
    const webhook = i === 1 ? `${server.url}/healthz?a&b` : "";
    const created = await producer.post("tasks", { command, payload: { text }, priority: i % 10, webhook });
    const path = `tasks/${created.json.id}`;
    expect([created.status, created.text]).toEqual([202, (await producer.get(path)).text]);
    const claimed = await worker.post("tasks/claim", { commands: [command] });
    expect([claimed.status, claimed.text]).toEqual([200, (await producer.get(path)).text]);
    const ended = await worker.post(
      `${path}/result`,
      JSON.stringify({ status: "COMPLETED", result: { text } }, null, i % 2),
    );
    expect([ended.status, ended.text.at(-1)]).toEqual([200, "\n"]);
    expect((await producer.get(`${path}/result`)).text).toContain(`"result":${ended.text.trimEnd()}`);
  };
  for (let from = 0; from < texts.length; from += 20)
    await Promise.all(texts.slice(from, from + 20).map((text, i) => pass(text, from + i)));
});

test("so do those with a trace, an error, or the key of an ended task", async () => {
  const server = await serveCodeq({});
  const client = server.as("any");
  const traceparent = `00-${"1".repeat(32)}-${"2".repeat(16)}-01`;
  await server.rpc.worker.enqueue({ queue: "mail", traceparent, codeqTraceState: "a=<b>" });
  const claimed = await client.post("tasks/claim", { commands: ["mail"] });
  const path = `tasks/${claimed.json.id}`;
  expect(claimed.json).toMatchObject({ traceParent: traceparent, traceState: "a=<b>" });
  expect(claimed.text).toBe((await client.get(path)).text);
  const ended = await client.post(`${path}/result`, { status: "COMPLETED", result: {}, error: "late" });
  expect(ended.json).toEqual({ ...(await client.get(`${path}/result`)).json.result, error: "late" });
  const key = { command: "other", payload: 1, idempotencyKey: "again" };
  const id = await client.add("other", key);
  await client.post(`tasks/${await client.take("other")}/result`, { status: "COMPLETED", result: {} });
  expect((await client.post("tasks", key)).text).toBe((await client.get(`tasks/${id}`)).text);
});

test("what follows the JSON of a request is ignored, and JSON that REST has not read is checked", async () => {
  const server = await serveCodeq({});
  expect((await server.as("any").post("tasks", '{"command":"a","payload":1} }x')).status).toBe(202);
  const wrong = await fetch(`${server.url}/codeq.v1.TaskService/CreateTask`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ command: "a", payloadJson: "{" }),
  });
  expect(await wrong.json()).toMatchObject({ message: "invalid payload" });
});
