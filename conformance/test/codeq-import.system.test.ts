import { type ChildProcess, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { expect, test } from "vitest";
import { tasksOf } from "../../packages/cli/src/codeq/import.js";
import { RedisConnection } from "../../packages/cli/src/codeq/redis.js";
import { cleanUps } from "../../server/test/clean-up.js";
import { serveCodeq, testTokens } from "../../server/test/codeq-server.js";
import { corvo } from "../../server/test/process.js";
import { redisServer } from "../deploy/programs.js";
import { serveRedis } from "../deploy/redis.js";
import { until } from "./cluster/nodes.js";

const tasks = 3000;

/** Starts Redis without files, and resolves with a connection and its address. */
async function startRedis(program: string): Promise<[RedisConnection, string]> {
  const address = `127.0.0.1:${await serveRedis(program)}`;
  const connection = await RedisConnection.open(address);
  cleanUps.push(() => connection.close());
  return [connection, address];
}

async function ended(child: ChildProcess, signal?: NodeJS.Signals): Promise<unknown> {
  if (child.exitCode !== null || child.signalCode !== null) return child.exitCode;
  if (signal) child.kill(signal);
  return (await once(child, "exit"))[0];
}

test("an import from a real Redis that was killed goes on, and brings every task once", async (context) => {
  const [redis, address] = await startRedis(await redisServer(context));
  const command = "GENERATE_MASTER";
  const ids = Array.from({ length: tasks }, () => randomUUID());
  for (const [n, id] of ids.entries()) {
    const createdAt = `2026-01-01T00:00:00.${String(n).padStart(6, "0")}-03:00`;
    const task = { id, command, createdAt, payload: `{"n":${n}}`, priority: n % 10, status: "PENDING", maxAttempts: 5 };
    await redis.ask("HSET", "codeq:tasks", id, JSON.stringify(task));
  }
  const [done, dead] = [randomUUID(), randomUUID()];
  const past = { command, payload: "{}", maxAttempts: 5, attempts: 5 };
  await redis.ask("HSET", "codeq:tasks", done, JSON.stringify({ ...past, id: done, status: "COMPLETED" }));
  const lost = { id: dead, status: "FAILED", lastKnownLocation: "DLQ_SET", error: "LEASE_EXPIRED" };
  await redis.ask("HSET", "codeq:tasks", dead, JSON.stringify({ ...past, ...lost }));
  const result = '{"ok":true,"n":12345678901234567890}';
  await redis.ask("HSET", "codeq:results", done, `{"status":"COMPLETED","result":${result}}`);
  const later = Math.floor(Date.now() / 1000) + 3600;
  await redis.ask("ZADD", "codeq:q:generate_master:delayed", later, ids[0]);

  const server = await serveCodeq(testTokens);
  const start = (): ChildProcess =>
    spawn(process.execPath, [corvo, "import", "codeq", "--redis", address, "--server", server.url], {
      stdio: "ignore",
    });
  const countsOf = async () => (await server.as("admin").get(`admin/queues/${command}`)).json;
  const first = start();
  await until(async () => (await countsOf()).ready > 0);
  await ended(first, "SIGKILL");
  expect(await ended(start())).toBe(0);
  expect(await countsOf()).toEqual({ command, ready: tasks - 1, delayed: 1, inProgress: 0, dlq: 1 });

  // Those who wait for a task still know it by its old ID.
  const { json } = await server.as("producer").get(`tasks/${ids[7]}`);
  expect(json).toMatchObject({ command, payload: '{"n":7}', priority: 7, status: "PENDING", maxAttempts: 5 });
  const resultOf = async (id: string) => (await server.as("producer").get(`tasks/${id}/result`)).json;
  expect(await resultOf(done)).toMatchObject({ task: { attempts: 5 }, result: { result: { ok: true } } });
  expect((await resultOf(dead)).result).toMatchObject({ status: "FAILED", error: "LEASE_EXPIRED" });
  expect((await server.as("producer").get(`tasks/${done}/result`)).text).toContain(result);
  const claimed = await server.as("worker").post("tasks/claim/batch", { commands: [command], count: 3 });
  expect(claimed.json.tasks).toMatchObject([9, 19, 29].map((n) => ({ payload: `{"n":${n}}` })));
});

test("a delayed task that a running codeQ adds during an import keeps its time", async (context) => {
  const [redis] = await startRedis(await redisServer(context));
  const ask = redis.ask.bind(redis);
  redis.ask = async (...words) => {
    if (words[0] === "HSCAN") {
      await ask("HSET", "codeq:tasks", "a", JSON.stringify({ id: "a", command: "c", payload: "1", status: "PENDING" }));
      await ask("ZADD", "codeq:q:c:delayed", Date.UTC(2100, 0) / 1000, "a");
    }
    return ask(...words);
  };
  const { value } = await tasksOf(redis, { open: 0, completed: 0, failed: 0, unreadable: [], refused: [] }).next();
  expect(JSON.parse(value.jobs[0].text).scheduled_at).toBe("2100-01-01T00:00:00.000Z");
});

test("a command fails if Redis has closed the connection before", async (context) => {
  const [redis] = await startRedis(await redisServer(context));
  await redis.ask("QUIT");
  for (let i = 0; i < 3; i++) await expect(redis.ask("PING")).rejects.toThrow();
});
