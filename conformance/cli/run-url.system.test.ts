// Runs `corvo run --url` as a real process, in real time. The tests mostly wait, so they run side by side.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import http, { type IncomingMessage, type ServerResponse } from "node:http";
import https from "node:https";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Webhook } from "standardwebhooks";
import { beforeAll, expect, test } from "vitest";
import { runCli, shellWords } from "../../packages/cli/test/support/run-cli.js";
import { Authority, hasOpenssl } from "../../server/test/certificates.js";
import { cleanUps } from "../../server/test/clean-up.js";
import { serveInRealTime, type TestServer, temporaryDirectory } from "../../server/test/harness.js";
import { corvoArgs } from "../../server/test/process.js";
import { scaled } from "../../tools/scale.js";
import { available } from "../../tools/testing/available.js";
import { works } from "../deploy/programs.js";
import { documentedWithoutSearch, freePort, leaderOf, threeVoters, until } from "../test/cluster/nodes.js";

const secret = `whsec_${Buffer.from("twenty-four secret bytes").toString("base64")}`;
let server: TestServer;
beforeAll(async () => {
  server = await serveInRealTime({ "read-view": "false" });
});

const add = async (queue: string, more: object = {}): Promise<string> =>
  (await server.rest.post("enqueue", { queue, ...more })).json.job_id;
const jobIs = async (id: string) => (await server.rest.get(`jobs/${id}`)).json;
const reaches = (id: string, state: string) => until(() => jobIs(id).then((job) => job.state === state && job));

function start(program: string, args: string[], env: object): { child: ChildProcess; printed: () => string } {
  const child = spawn(program, args, { env: { ...process.env, CORVO_PUSH_SECRET: secret, ...env } });
  cleanUps.push(() => child.kill("SIGKILL"));
  let printed = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (printed += chunk));
  return { child, printed: () => printed };
}

const corvoRun = (flags: string, env: object = {}) =>
  start(process.execPath, [...corvoArgs, "run", ...flags.split(" ")], { CORVO_SERVER: server.url, ...env });

type Respond = (response: ServerResponse, body: string, request: IncomingMessage) => unknown;

/** Starts a handler that accepts only signed requests, and returns its address. */
async function listen(respond: Respond, port?: number, tls?: https.ServerOptions): Promise<string> {
  const listener = async (request: IncomingMessage, response: ServerResponse) => {
    const body = await text(request);
    new Webhook(secret).verify(body, request.headers as Record<string, string>);
    await respond(response, body, request);
  };
  const handler = tls ? https.createServer(tls, listener) : http.createServer(listener);
  port ??= await freePort();
  await once(handler.listen(port, "127.0.0.1"), "listening");
  cleanUps.push(() => handler.close().closeAllConnections());
  return `${tls ? "https" : "http"}://127.0.0.1:${port}/jobs`;
}

test.concurrent("a handler gets the trace context of its job as headers, unless it is invalid", async () => {
  const traceparent = `00-${"1".repeat(32)}-${"2".repeat(16)}-01`;
  const contexts = [
    { traceparent, tracestate: "a=1" },
    { traceparent, tracestate: "a=\n" },
    { traceparent: "é\n" },
    {},
  ];
  const ids = await Promise.all(contexts.map((context) => add("traced", context)));
  const url = await listen((response, _, { headers }) =>
    response.end(JSON.stringify({ traceparent: headers.traceparent, tracestate: headers.tracestate })),
  );
  corvoRun(`-q traced --url ${url} --limit 4`);
  const jobs = await Promise.all(ids.map((id) => reaches(id, "completed")));
  expect(jobs.map(({ result }) => result)).toEqual([contexts[0], { traceparent }, {}, {}]);
});

test
  .runIf(available("a JDK", await works("javac", "-version")))
  .concurrent(
    "the Java example never sees more than a customer's limit at once, and sees each sequence in order",
    async () => {
      const limit = `limit set customer --queues java --concurrency 2 --server ${server.url}`;
      expect((await runCli(shellWords(limit))).code).toBe(0);
      const jobs = new Map<string, { customer: string; sequence: string }>();
      for (let i = 0; i < scaled(100, 1000); i++) {
        const [customer, sequence] = [`c${i % 3}`, `s${i % 15}`];
        const flow = { limits: [{ name: "customer", key: customer }], sequence: { key: sequence } };
        jobs.set(await add("java", { flow, max_retries: 1 }), { customer, sequence });
      }
      const PORT = await freePort();
      const source = fileURLToPath(new URL("../../examples/java/Handler.java", import.meta.url));
      const java = start("java", ["-XX:TieredStopAtLevel=1", source], { PORT });
      const { child, printed } = corvoRun(`-q java -c 20 --limit ${jobs.size} --url http://127.0.0.1:${PORT}/jobs`);
      await once(child, "close");
      expect(printed().match(/ completed /g)).toHaveLength(jobs.size);
      await until(async () => java.printed().match(/Finished/g)?.length === jobs.size);
      const running = new Set<string>();
      const waiting = new Set(jobs.keys());
      let most = 0;
      for (const [, what, id] of java.printed().matchAll(/^(Started|Finished) (\w+)_\d+$/gm)) {
        const { customer, sequence } = jobs.get(id)!;
        expect([...waiting].find((other) => jobs.get(other)!.sequence === sequence)).toBe(id);
        if (what === "Started") running.add(id);
        else for (const set of [running, waiting]) set.delete(id);
        most = Math.max(most, [...running].filter((other) => jobs.get(other)!.customer === customer).length);
      }
      expect(most).toBe(2);
      expect((await fetch(`http://127.0.0.1:${PORT}/jobs`, { method: "POST", body: "{}" })).status).toBe(401);
    },
  );

test.runIf(hasOpenssl).concurrent("over TLS, the signed body has the fields of a REST fetch", async () => {
  const authority = new Authority();
  const { cert, key } = authority.sign("handler");
  const requests: { body: string; headers: Record<string, string> }[] = [];
  const echo: Respond = (response, body, { headers }) => {
    requests.push({ body, headers: headers as Record<string, string> });
    response.end("[12345678901234567890]");
  };
  const url = await listen(echo, undefined, { cert: readFileSync(cert), key: readFileSync(key) });
  const flow = { group: "g", sequence: { key: "k", mode: "append", hold_on_failure: true } };
  const options = { flow, tags: { a: "b" }, checkpoint: { n: 0 }, time_limit_ms: 90_000, agent: { max_iterations: 3 } };
  const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown };
  const id = await add("tls", { ...options, priority: "high", payload: rawJSON("12345678901234567890") });
  const fetched = (await server.rest.post("fetch", { queues: ["tls"], worker_id: "w", timeout: 75 })).json;
  await server.rest.post(`release/${id}`, { fence: fetched.fence, unstarted: true });

  const distrustful = corvoRun(`-q tls --url ${url}`);
  await until(async () => /certificate/.test((await jobIs(id)).release_reason));
  distrustful.child.kill();
  await once(distrustful.child, "close");
  const file = join(temporaryDirectory(), "headers");
  writeFileSync(file, "X-Token: hidden\r\n\r\n");
  const trusting = corvoRun(`-q tls -v --limit 1 --url ${url} --headers ${file}`, {
    NODE_EXTRA_CA_CERTS: authority.ca,
  });
  expect(await once(trusting.child, "close")).toEqual([0, null]);
  expect(trusting.printed()).not.toMatch(/hidden|whsec/);

  const [{ body, headers }] = requests;
  const { fence, releases: _, ...sent } = JSON.parse(body);
  expect({ ...sent, fence: fetched.fence }).toEqual({ ...fetched, stable_key: id });
  expect(sent.options).toEqual({ priority: "high" });
  expect(body).toContain('"payload":12345678901234567890');
  expect(headers).toMatchObject({ "webhook-id": `${id}_${fence}`, "x-token": "hidden", connection: "close" });
  expect(() => new Webhook(secret).verify(body.replace("7890", "7891"), headers)).toThrow("signature");
  expect((await server.rest.get(`jobs/${id}`)).text).toContain('"result":[12345678901234567890]');
});

test.concurrent("an attempt that a circuit breaker has excused raises the maximum that a handler sees", async () => {
  const limit = `limit set excused --queues excused --breaker --breaker-failures 1 --server ${server.url}`;
  expect((await runCli(shellWords(limit))).code).toBe(0);
  await add("excused", { retry_backoff: "none" });
  const seen: string[] = [];
  const url = await listen((response, body) => {
    const { attempt, max_retries } = JSON.parse(body);
    seen.push(`${attempt} of ${max_retries}`);
    response.writeHead(attempt < 3 ? 500 : 200).end();
  });
  corvoRun(`-q excused --url ${url}`);
  await until(async () => (await server.rest.post("limits/excused/probe", {})) && seen.length === 3);
  expect(seen).toEqual(["1 of 3", "2 of 3", "3 of 4"]);
});

test.concurrent("jobs with one attempt survive refused connections, and few of them are tried", async () => {
  const ids = await Promise.all(Array.from({ length: 20 }, () => add("refused", { max_retries: 1 })));
  const port = await freePort();
  const { printed } = corvoRun(`-q refused -c 10 --url http://127.0.0.1:${port}`);
  const released = () => printed().match(/released/g)?.length ?? 0;
  await until(async () => released() > 0);
  await sleep(5000);
  const [before, seconds] = [released(), scaled(3, 55)];
  await sleep(seconds * 1000);
  expect(released() - before).toBeLessThanOrEqual(seconds);
  // Nothing is answered until all slots are in use again.
  const allSlots = Promise.withResolvers<void>();
  let open = 0;
  await listen(async (response) => {
    if (++open === 10) allSlots.resolve();
    await allSlots.promise;
    response.end();
  }, port);
  for (const id of ids) expect(await reaches(id, "completed")).toMatchObject({ attempt: 1 });
});

test.concurrent("the response decides how the attempt ends", async () => {
  const url = await listen((response, body) => {
    const { status, headers, start, padding } = JSON.parse(body).payload;
    response.writeHead(status, headers).end(start + " x".repeat(padding));
  });
  const responding = (status: number, start = "", headers = {}, padding = 0) =>
    add("responses", { payload: { status, start, headers, padding }, retry_base_delay: "1h" });
  corvoRun(`-q responses -c 4 --url ${url}`);
  const errorOf = async (id: string, state = "retrying") => (await reaches(id, state)).errors[0].error;

  expect(await errorOf(await responding(200, "\ufeff\n<!DOCTYPE html>Sign in"))).toMatch(
    /^HTTP 200 \(a web page, such as a sign-in page, does not complete a job\): \s*<!DOCTYPE html>Sign in$/,
  );
  expect(await errorOf(await responding(200, "<html>", {}, 200_000))).toMatch(/^HTTP 200 [^<]+<.{1023}$/);
  expect((await reaches(await responding(200, "<ok/>\n"), "completed")).result).toBe("<ok/>");
  expect(await errorOf(await responding(302, "", { location: url }))).toBe("HTTP 302 (redirects are not followed)");
  const never = await responding(422, "No such order", { "corvo-retry": "never", "retry-after": "3" });
  expect(await errorOf(never, "dead")).toBe("HTTP 422: No such order");
  const later = await reaches(await responding(429, "", { "retry-after": "3" }), "retrying");
  expect(Date.parse(later.scheduled_at) - Date.parse(later.failed_at)).toBe(3000);
  const withBytes = async (bytes: number) => reaches(await responding(200, "ok", {}, bytes / 2 - 1), "completed");
  expect((await withBytes(3_000_000)).result.length).toBe(3_000_000);
  expect((await withBytes(4_000_000)).result_error).toContain("the limit is 4000000");
  expect((await withBytes(17_000_000)).result_error).toContain("16 MiB");
  await reaches(await responding(204), "completed");
  const dates = { date: "Fri, 06 Nov 2026 08:00:00 GMT", "retry-after": "Fri, 06 Nov 2026 08:02:00 GMT" };
  const unavailable = await reaches(await responding(503, "", dates), "retrying");
  expect(Date.parse(unavailable.scheduled_at) - Date.parse(unavailable.failed_at)).toBe(120_000);
  expect(await errorOf(await responding(501, "", { "corvo-retry": "never" }), "dead")).toBe("HTTP 501");
});

test.concurrent("every success of Express completes its job at the first attempt", async () => {
  const { installPackages } = await import(new URL("../../tools/lib.mjs", import.meta.url).href);
  const example = fileURLToPath(new URL("../../examples/express/", import.meta.url));
  await installPackages("install the packages of the Express example", example);
  const express = createRequire(example)("express");
  type ExpressResponse = Record<string, (argument: unknown) => unknown>;
  const app = express().use(express.json());
  app.post("/jobs", ({ body }: { body: { payload: [string, unknown] } }, response: ExpressResponse) => {
    const [method, argument] = body.payload;
    response[method](argument);
  });
  const handler = http.createServer(app).listen(0, "127.0.0.1");
  await once(handler, "listening");
  cleanUps.push(() => handler.close().closeAllConnections());
  corvoRun(`-q express -c 4 --url http://127.0.0.1:${(handler.address() as AddressInfo).port}/jobs`);

  for (const [method, argument, result] of [
    ["sendStatus", 200, "OK"],
    ["sendStatus", 201, "Created"],
    ["sendStatus", 204, {}],
    ["send", "sent", "sent"],
    ["json", { invoice: 7 }, { invoice: 7 }],
  ]) {
    const id = await add("express", { payload: [method, argument], max_retries: 1 });
    const job = await until(() => jobIs(id).then((one) => ["completed", "dead"].includes(one.state) && one));
    expect([job.state, job.result]).toEqual(["completed", result]);
  }
});

test.concurrent("a job's error does not repeat the credentials of the request", async () => {
  const token = "s3cr3t/t0ken+value";
  const url = await listen((response, body, { headers, url: path }) => {
    const padding = " ".repeat(JSON.parse(body).payload);
    const echoes = [headers.authorization, token, token.replace("/", "\\/"), encodeURIComponent(token), path];
    response.writeHead(401).end(`No:${padding}${echoes.join(", ")}, ${headers["x-pin"]}, error 4711`);
  });
  const file = join(temporaryDirectory(), "headers");
  writeFileSync(file, `\ufeff# The gateway's token\rAuthorization: Bearer ${token}\r\nX-Pin: 47\r\n`);
  const { printed } = corvoRun(`-q echoes --url ${url}?code=function-key --headers ${file}`);
  const errorOf = async (payload: number) =>
    (await reaches(await add("echoes", { payload, max_retries: 1 }), "dead")).errors[0].error;

  expect(await errorOf(1)).toBe("HTTP 401: No: ***, ***, ***, ***, /jobs?code=***, ***, error 4711");
  // The error is shortened in the middle of the token.
  expect(await errorOf(1008)).not.toContain("s3c");
  expect(printed()).not.toContain("s3c");
});

test.concurrent.for(["SIGKILL", "SIGTERM", "a 503", "a 504", "a 524", "a broken connection", "a cancellation"])(
  "two jobs of a sequence do not overlap after %s",
  async (fault) => {
    const queue = `overlap-${fault.split(" ").at(-1)}`;
    const log: string[] = [];
    let holder: ChildProcess | undefined;
    const url = await listen(async (response, body, request) => {
      if (log.push("start") === 1) {
        holder = workers[Number(request.url!.at(-1))].child;
        if (/^a \d+$/.test(fault)) response.writeHead(Number(fault.slice(2))).end();
        else if (fault === "a broken connection") response.destroy();
        else if (fault === "a cancellation") await server.rest.post(`jobs/${JSON.parse(body).job_id}/cancel`, {});
        else holder.kill(fault as NodeJS.Signals);
        await sleep(2000);
      }
      log.push("end");
      if (!response.headersSent) response.end();
    });
    const job = { max_retries: 1, flow: { sequence: { key: queue } } };
    const workers = (fault.startsWith("SIG") ? [0, 1] : [0]).map((number) =>
      corvoRun(`-q ${queue} -c 2 --url ${url}/${number} --handler-timeout 3s --shutdown-timeout 0s`),
    );
    await until(async () => workers.every(({ printed }) => printed().includes("ready")));
    const [first, second] = [await add(queue, job), await add(queue, job)];
    await reaches(second, "completed");
    expect(log).toEqual(["start", "end", "start", "end"]);
    expect((await jobIs(first)).state).toBe(fault === "a cancellation" ? "cancelled" : "dead");
    if (fault === "SIGTERM") expect(holder?.exitCode).toBe(1);
  },
);

test("every job finishes although the leader is killed", { tags: ["proof"] }, async () => {
  const nodes = await threeVoters(undefined, documentedWithoutSearch);
  const leader = await leaderOf(nodes);
  const count = scaled(200, 1000);
  await leader.rest.post("enqueue/batch", { jobs: Array.from({ length: count }, () => ({ queue: "failover" })) });
  let requests = 0;
  const url = await listen(async (response) => {
    if (++requests === count / 2) await leader.kill();
    response.end();
  });
  corvoRun(`-q failover -c 10 --url ${url} --handler-timeout 5s`, { CORVO_SERVER: nodes.map(({ url }) => url).join() });
  const survivor = nodes.find((node) => node !== leader)!;
  await until(async () => (await survivor.rest.get("queues")).json?.[0]?.completed === count);
});

test.each([
  ["--url http://h -- cat", "with a program"],
  ["--url http://h --lease 1m", "with --lease"],
  ["--url ftp://hidden", "HTTP or HTTPS"],
  ["--url https://ada:hidden@h", "credentials"],
  ["--url http://h --handler-timeout 2h", "between 1s and 1h"],
  ["--url http://h --headers absent", "cannot be read"],
  ["--url http://h --headers malformed", "line 2 of malformed is not a header"],
  ["--url http://h --headers own", "sets webhook-id"],
  ["--headers own -- cat", "need --url"],
  ["--url http://h", "CORVO_PUSH_SECRET", ""],
  ["--url http://h", "CORVO_PUSH_SECRET", "whsec_hidden=="],
])("%s is rejected: %s", async (flags, message, CORVO_PUSH_SECRET = secret) => {
  const files = { malformed: "A: b\nBearer hidden", own: "Webhook-ID: hidden" };
  const { code, err } = await runCli(shellWords(`run -q q ${flags}`), { env: { CORVO_PUSH_SECRET }, files });
  expect([code, err.includes("hidden")]).toEqual([2, false]);
  expect(err).toContain(message);
});
