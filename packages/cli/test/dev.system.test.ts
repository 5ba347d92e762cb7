import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { createServer as createHttp } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { smallFilesEnv } from "../../../server/test/small-files.js";
import { refusingPort } from "./support/refusing-port.js";
import { runCli } from "./support/run-cli.js";

const launcher = fileURLToPath(new URL("../bin/corvo.mjs", import.meta.url));
const { PATH, NODE_COMPILE_CACHE } = process.env;
const env = { PATH, NODE_COMPILE_CACHE, HOME: tmpdir(), ...smallFilesEnv };

/** `corvo dev` needs a port, and another program may take a free one in the meantime. Then the next one is tried. */
const triesMax = 20;

/** `corvo dev` as a process. Resolves with its output once it has printed the examples. */
async function dev(args: readonly string[]) {
  for (let tries = 1; ; tries++) {
    const { port, free } = await refusingPort();
    free();
    const started = await devAt(`127.0.0.1:${port}`, args);
    if (typeof started !== "string") return started;
    if (tries === triesMax || !/is already in use|is in use/.test(started)) throw new Error(started);
  }
}

/** Why it ended, if it did. */
async function devAt(bind: string, args: readonly string[]) {
  const child = spawn(process.execPath, [launcher, "dev", "--bind", bind, ...args], {
    env,
    stdio: ["ignore", "pipe", "pipe"],
  });
  let out = "";
  const ended = new Promise<number | null>((resolve) => child.once("close", resolve));
  const ready = new Promise<void>((resolve) => {
    for (const stream of [child.stdout, child.stderr])
      stream.on("data", (bytes: Buffer) => {
        out += bytes.toString();
        if (/corvo enqueue .*\n/.test(out)) resolve();
      });
  });
  const failed = await Promise.race([ready, ended.then((code) => `it ended with ${code}: ${out}`)]);
  if (failed !== undefined) return failed;
  return {
    url: `http://${bind}`,
    out,
    printed: () => out,
    data: /^Data: +(\S+)/m.exec(out)?.[1] ?? "",
    stop: () => void child.kill("SIGTERM"),
    ended,
  };
}

test("dev: a server with made-up contents, of which nothing is left", async () => {
  const { url, out, printed, data, stop, ended } = await dev(["--seed"]);
  onTestFinished(stop);
  expect(out).toContain(`Server:     ${url}\n`);
  expect(out).not.toContain("No queue");
  expect(out).toMatch(/^Samples: +\d\d+ jobs/m);
  expect(existsSync(join(data, "identity"))).toBe(true);
  const queues = JSON.parse((await runCli(["queues", "-o", "json"], { env: { CORVO_SERVER: url } })).out) as {
    dead: number;
  }[];
  expect(queues.some((queue) => queue.dead === 300)).toBe(true);
  // What the user retries or approves has a worker.
  const corvo = (...args: string[]) => runCli(args, { env: { CORVO_SERVER: url } });
  for (const [action, queue, state] of [
    ["retry", "invoices.send", "dead"],
    ["approve", "agents.outreach", "held"],
  ]) {
    const id = (await corvo("list", "--queue", queue, "--state", state, "--limit", "1", "-o", "name")).out.trim();
    await corvo(action, id);
    expect((await corvo("wait", id)).out).toContain("completed");
  }
  const order = (await corvo("list", "--queue", "orders.fulfil", "-o", "name")).out.trim();
  expect(await corvo("job", "signal", order, "delivered")).toMatchObject({ code: 0 });
  expect((await corvo("wait", order)).out).toContain("completed");
  await corvo("key", "create", "root", "--role", "admin");
  await expect.poll(printed).toContain("the server now needs a key, so the sample workers stop");
  stop();
  expect(await ended).toBe(0);
  expect(existsSync(data)).toBe(false);
});

test("dev --seed that is stopped while it adds the sample data reports no error", async () => {
  const args = [launcher, "dev", "--seed", "--bind", "127.0.0.1:0"];
  const child = spawn(process.execPath, args, { env, stdio: ["ignore", "pipe", "pipe"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  let errors = "";
  child.stderr.on("data", (bytes: Buffer) => {
    errors += bytes.toString();
  });
  child.stdout.once("data", () => child.kill("SIGTERM"));
  const code = await new Promise((resolve) => child.once("close", resolve));
  expect(errors).not.toMatch(/^error: /m);
  expect(code).toBe(0);
});

test("dev --seed -o json prints its URL when the sample data and an hour of history are there", async () => {
  const args = [launcher, "dev", "--seed", "-o", "json", "--bind", "127.0.0.1:0"];
  const child = spawn(process.execPath, args, { env });
  onTestFinished(() => void child.kill("SIGTERM"));
  const { url } = JSON.parse(await new Promise((resolve) => child.stdout.setEncoding("utf8").once("data", resolve)));
  const queues = await runCli(["queues", "-o", "json"], { env: { CORVO_SERVER: url } });
  expect(JSON.parse(queues.out)).toContainEqual(expect.objectContaining({ name: "invoices.send", dead: 300 }));
  // The charts start with an hour of history, and the clock has caught up with the real time.
  const minutes = (await (await fetch(`${url}/api/v1/metrics/throughput`)).json()) as { completed: number }[];
  expect(minutes.slice(0, 50).filter(({ completed }) => completed === 0)).toEqual([]);
  const corvo = (...words: string[]) => runCli(words, { env: { CORVO_SERVER: url } });
  const beforeMs = Date.now();
  const id = (await corvo("enqueue", "late", "{}", "-o", "name")).out.trim();
  const job = JSON.parse((await corvo("inspect", id, "-o", "json")).out);
  expect(Date.parse(job.created_at)).toBeGreaterThan(beforeMs - 1000);
});

test("dev --seed is not ready, and does not print its address, while its clock is in the past", async () => {
  const args = [launcher, "dev", "--seed", "--log-level", "info", "--bind", "127.0.0.1:0"];
  const child = spawn(process.execPath, args, { env });
  onTestFinished(() => void child.kill("SIGTERM"));
  let out = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (bytes) => (out += bytes));
  const address = /127\.0\.0\.1:[1-9]\d+/;
  await expect.poll(() => out).toMatch(address);
  const url = `http://${address.exec(out)![0]}`;
  const isHealthy = async () => (await (await fetch(`${url}/healthz`)).text()).includes('"ok"');
  await expect
    .poll(async () => out.includes("Server:") || (await fetch(`${url}/readyz`)).ok || (await isHealthy()))
    .toBe(true);
  const corvo = (...words: string[]) => runCli(words, { env: { CORVO_SERVER: url } });
  const beforeMs = Date.now();
  const id = (await corvo("enqueue", "early", "{}", "-o", "name")).out.trim();
  expect(Date.parse(JSON.parse((await corvo("inspect", id, "-o", "json")).out).created_at)).toBeGreaterThan(
    beforeMs - 1000,
  );
});

test("dev --data-dir keeps what is in it", async () => {
  const kept = mkdtempSync(join(tmpdir(), "corvo-dev-test-"));
  const { data, stop, ended, out } = await dev(["--data-dir", kept]);
  expect([data, out.includes("removed")]).toEqual([kept, false]);
  stop();
  expect(await ended).toBe(0);
  expect(existsSync(join(kept, "identity"))).toBe(true);
  rmSync(kept, { recursive: true });
});

test("dev: a server that does not start leaves no folder, and its exit code stays", async () => {
  const bind = { name: "bind", kind: "text", default: "", description: "" } as const;
  const server = async () => ({
    serverFlags: [bind],
    runServer: async () => 1,
    resolveServerOptions: () => ({}) as never,
  });
  const { port, free } = await refusingPort();
  expect(await runCli(["dev", "--bind", `127.0.0.1:${port}`], { load: { server } })).toMatchObject({
    code: 1,
    out: "",
    removed: ["/tmp/corvo-dev-1"],
  });
  free();
  const slip = await runCli(["dev", "--nope"], { load: { server } });
  expect([slip.code, slip.removed]).toEqual([2, undefined]);
  const other = createHttp((_request, response) => void response.end("ok")).listen(0, "127.0.0.1");
  await new Promise((resolve) => other.once("listening", resolve));
  const taken = `127.0.0.1:${(other.address() as { port: number }).port}`;
  const late = await runCli(["dev", "--seed", "--bind", taken], { load: { server } });
  expect([late.code, late.removed]).toEqual([1, undefined]);
  expect(late.err).toContain(`${taken} is already in use`);
  other.close();
  expect((await runCli(["dev", "--help"], { load: { server } })).out).toContain("--seed");
});
test("dev --virtual-clock -o json: one line with the URL of a free port, and a clock that moves on request", async () => {
  const args = [launcher, "dev", "--virtual-clock", "--bind", "127.0.0.1:0", "-o", "json"];
  const child = spawn(process.execPath, args, { env, stdio: ["ignore", "pipe", "inherit"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  const ended = new Promise((resolve) => child.once("close", resolve));
  const printed = new Promise<string>((resolve) => child.stdout.once("data", (bytes: Buffer) => resolve(`${bytes}`)));
  const line = await Promise.race([printed, ended.then((code) => `it ended with ${code}`)]);
  expect(line).toMatch(/^\{"url":"http:\/\/127\.0\.0\.1:\d+"\}\n$/);
  const { url } = JSON.parse(line) as { url: string };
  const advance = async (body: string) => {
    const headers = { "content-type": "application/json" };
    const response = await fetch(`${url}/api/v1/dev/clock`, { method: "POST", headers, body });
    return Date.parse(((await response.json()) as { now: string }).now);
  };
  const startMs = await advance("{}");
  expect((await advance('{"duration_ms":86400000}')) - startMs).toBe(86_400_000);
  child.kill("SIGTERM");
  expect(await ended).toBe(0);
});
