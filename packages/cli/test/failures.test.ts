import { expect, test } from "vitest";
import { fakeCli } from "./support/fake-server.js";
import { refusingPort } from "./support/refusing-port.js";
import { jobA, jobB } from "./support/usual-responses.js";

const { server, corvo } = fakeCli();

test("a refusal of the server becomes a sentence, a hint and the code of its class", async () => {
  const cases: [status: number, code: string, reason: string, exit: number][] = [
    [400, "ACK_ERROR", "NOT_FOUND", 3],
    [400, "ACK_ERROR", "WRONG_STATE", 5],
    [400, "BUDGET_ERROR", "INVALID_BUDGET", 2],
    [400, "VALIDATION_ERROR", "REQUIRED", 2],
    [400, "PARSE_ERROR", "INVALID_JSON", 2],
    [401, "UNAUTHORIZED", "UNAUTHENTICATED", 4],
    [403, "FORBIDDEN", "FORBIDDEN", 4],
    [404, "NOT_FOUND", "NOT_FOUND", 3],
    [409, "STALE_FENCE", "STALE_FENCE", 5],
    [409, "REQUEST_ID_REUSED", "REQUEST_ID_REUSED", 1],
    [413, "PAYLOAD_TOO_LARGE", "PAYLOAD_TOO_LARGE", 8],
    [429, "OVERLOADED", "QUEUE_FULL", 6],
    [429, "RATE_LIMITED", "RATE_LIMITED", 8],
    [429, "BUDGET_EXCEEDED", "BUDGET_EXCEEDED", 8],
    [429, "MEMORY_FULL", "MEMORY_FULL", 8],
    [500, "INTERNAL_ERROR", "INTERNAL", 1],
    [503, "LEADER_UNAVAILABLE", "NOT_LEADER", 6],
    [503, "DISK_FULL", "DISK_FULL", 8],
    [504, "OUTCOME_UNKNOWN", "OUTCOME_UNKNOWN", 6],
    // What a sentence says does not matter, and neither does an unknown reason.
    [400, "ACK_ERROR", "NEW_REASON", 1],
    // Corvo v0.3 gives no reason.
    [400, "ACK_ERROR", "", 1],
    [400, "VALIDATION_ERROR", "", 2],
    [403, "FORBIDDEN", "", 4],
    [404, "NOT_FOUND", "", 3],
    [409, "STALE_FENCE", "", 5],
    [413, "PAYLOAD_TOO_LARGE", "", 8],
    [503, "LEADER_UNAVAILABLE", "", 6],
  ];
  const error = "not found, or cannot be done";
  for (const [status, code, reason, exit] of cases) {
    server.on(`POST /api/v1/ack/${jobA}`, status, {
      ...{ error, code, reason: reason || undefined },
      retry_after_ms: code === "OVERLOADED" ? 250 : undefined,
    });
    const outcome = await corvo(`job ack ${jobA}`);
    expect([code, reason, outcome.code, outcome.out]).toEqual([code, reason, exit, ""]);
    expect(outcome.err.split("\n")[0]).toBe(`error: ${error}`);
    if (code === "OVERLOADED") expect(outcome.err).toContain("hint:  try again in 250 ms");
    expect((await corvo(`job ack ${jobA}`, { env: { CORVO_EXIT_CODES: "legacy" } })).code).toBe(1);
  }
});

test("a read-only server points to the live one", async () => {
  server.on(`POST /api/v1/ack/${jobA}`, 503, { error: "read-only", code: "READ_ONLY", reason: "READ_ONLY" });
  expect((await corvo(`job ack ${jobA}`)).err).toContain("hint:  send writes to the live server");
});

test("a wrong state says what the state allows", async () => {
  server.on(`POST /api/v1/jobs/${jobA}/approve`, 400, {
    error: `job "${jobA}" not found or cannot be approved from current state`,
    code: "APPROVE_ERROR",
    reason: "WRONG_STATE",
  });
  expect(await corvo(`approve ${jobA}`)).toMatchObject({
    code: 5,
    err: expect.stringContaining("hint:  the job is dead, so you can use: retry, move, delete"),
  });
  server.on(`POST /api/v1/jobs/${jobA}/approve`, 400, {
    error: `job "${jobA}" not found or cannot be approved from current state`,
    code: "APPROVE_ERROR",
    reason: "NOT_FOUND",
  });
  expect(await corvo(`approve ${jobA}`)).toMatchObject({
    code: 3,
    err: expect.stringContaining("hint:  job IDs have 30 characters"),
  });
});

test("what is not found is listed by a command", async () => {
  const missing = { error: "not found", code: "NOT_FOUND", reason: "NOT_FOUND" };
  server.on("GET /api/v1/schedules/nightly", 404, missing);
  expect(await corvo("schedule show nightly")).toMatchObject({
    code: 3,
    err: expect.stringContaining("hint:  list them with: corvo schedule list"),
  });
  server.on("POST /api/v1/enqueue", 404, { ...missing, field: "batch_id" });
  expect(await corvo("enqueue q '{}'")).toMatchObject({
    code: 3,
    err: expect.stringContaining("hint:  list them with: corvo batch list"),
  });
});

test("field and detail of a refusal are told", async () => {
  server.on("POST /api/v1/enqueue", 400, { error: "not a duration", code: "VALIDATION_ERROR", field: "expire_after" });
  expect((await corvo("enqueue q '{}'")).err).toBe("error: not a duration (expire_after)\n");
  server.on("POST /api/v1/enqueue", 400, { error: "invalid JSON", code: "PARSE_ERROR", detail: "unexpected end" });
  expect((await corvo("enqueue q '{}'")).err).toBe("error: invalid JSON: unexpected end\n");
});

test("a payload that is not JSON is shown with a caret and a guess, and nothing is sent", async () => {
  expect(await corvo(["enqueue", "q", '{to: "x"}'])).toMatchObject({
    code: 2,
    err: `error: payload is not JSON: expected property name or '}' at column 2\n  {to: "x"}\n   ^\nhint:  {"to": "x"}   ·   or read a file: @file.json\n`,
  });
  const file = await corvo("enqueue q @m.json", { files: { "m.json": `{\n  "a": 1,\n  "b": ${"x".repeat(200)}\n}` } });
  expect(file.err).toBe(
    `error: payload is not JSON (m.json): unexpected character at line 3, column 8\n  ${`  "b": ${"x".repeat(65)}`}…\n         ^\n`,
  );
  const far = await corvo(["enqueue", "q", `["${"é".repeat(100)}", oops]`]);
  expect(far.err.split("\n")[0]).toBe("error: payload is not JSON: unexpected character at column 106");
  const [shown, caret] = far.err.split("\n").slice(1, 3);
  expect(shown[caret.indexOf("^")]).toBe("o");
  expect(await corvo("enqueue q @gone.json")).toMatchObject({
    code: 2,
    err: "error: cannot read the payload from gone.json: there is no such file\n",
  });
  expect((await corvo(["enqueue", "q", "{}", "--tags", "[1]"])).err).toContain("--tags must be a JSON object");
  expect(server.seen).toEqual([]);
});

test("a line that cannot be understood: code 2, what was meant, where to read", async () => {
  const cases: [string, string][] = [
    ["queus", 'error: unknown command "queus"\nhint:  did you mean corvo queue?   ·   corvo --help\n'],
    ["enqueue", 'error: missing required argument "queue"\nhint:  corvo enqueue --help\n'],
    [
      "enqueue q {} --priorty high",
      'error: unknown option "--priorty"\nhint:  did you mean --priority?   ·   corvo enqueue --help\n',
    ],
    [
      "pause a b",
      'error: too many arguments for "pause". Expected 1 argument but got 2\nhint:  corvo queue pause --help\n',
    ],
    [
      "queues -o xml",
      'error: --output "xml" is not valid\nhint:  use one of: table, wide, json, ndjson, yaml, csv, name\n',
    ],
    ["queues --color red", 'error: --color "red" is not valid\nhint:  use auto, always or never\n'],
    ["queues --timeout 5", 'error: --timeout "5" is not a duration\nhint:  add a unit: 5s or 5ms\n'],
    ["queues --server ftp://x", 'error: --server "ftp://x": only http:// and https:// are supported\n'],
    ["job fetch q --count 513", 'error: --count "513" must be a number from 1 to 512\n'],
    ["job fetch q --lease 500ms", 'error: --lease "500ms" must be between 1s and 24h\n'],
    ["enqueue q {} --tag x", 'error: --tag "x" must be key=value\nhint:  for example --tag tenant=acme\n'],
    [
      "enqueue q {} --scheduled-at tomorrow",
      'error: --scheduled-at "tomorrow" is not a time\nhint:  use RFC 3339, for example 2026-05-01T09:30:00Z or 2026-05-01T11:30:00+02:00\n',
    ],
    ["enqueue q {} --max-attempts many", 'error: --max-attempts "many" must be an integer from 0 to 1000000\n'],
  ];
  for (const [line, err] of cases)
    expect([line, await corvo(line)]).toEqual([line, { code: 2, out: "", err, asked: [], files: {} }]);
  expect(server.seen).toEqual([]);
});

test("a server that is not there, not Corvo, too slow or broken: code 6 and what to do", async () => {
  const { port, free } = await refusingPort();
  const gone = await corvo("queues", { env: { CORVO_SERVER: `127.0.0.1:${port}` } });
  expect(gone).toMatchObject({
    code: 6,
    err: `error: cannot reach http://127.0.0.1:${port} (connection refused)\nhint:  start a server with corvo dev or corvo server, or connect to another one with --server URL or CORVO_SERVER\n`,
  });
  expect((await corvo(`retry ${jobA} ${jobB}`, { env: { CORVO_SERVER: `127.0.0.1:${port}` } })).code).toBe(6);
  free();

  expect(await corvo("queues --server", { env: {} })).toMatchObject({ code: 2 });
  server.on("GET /api/v1/queues", 404, "<html>");
  expect(await corvo("queues")).toMatchObject({
    code: 1,
    err: expect.stringContaining(`${server.url} answered 404: <html>\nhint:  the server does not support this request`),
  });

  server.onCall("GET /api/v1/queues", () => {});
  expect(await corvo("queues --timeout 50ms")).toMatchObject({
    code: 6,
    err: `error: no response from ${server.url} within 50ms\nhint:  try again\n`,
  });
  server.onCall(`POST /api/v1/ack/${jobA}`, (_, response) => void response.destroy());
  expect(await corvo(`job ack ${jobA}`)).toMatchObject({
    code: 6,
    err: `error: ${server.url}: the connection was closed before a response arrived\nhint:  the request may have succeeded; check before you retry, or retry with the same --request-id\n`,
  });
});

test("cluster status --wait says at the end why nobody answered", async () => {
  expect(await corvo("cluster status --wait --timeout 1ms --server http://127.0.0.1:1")).toMatchObject({
    code: 6,
    err: expect.stringMatching(
      /^error: cannot reach http:\/\/127\.0\.0\.1:1 \(connection refused\)\nhint: .*--server URL/,
    ),
  });
});

test("colours of errors follow the flag and the terminal", async () => {
  expect((await corvo("queues -o x", { tty: true })).err).toContain("\u001b[31merror:\u001b[39m");
  expect((await corvo("queues -o x --color never", { tty: true })).err).not.toContain("\u001b");
  expect((await corvo("queues -o x", { tty: true, env: { TERM: "dumb" } })).err).not.toContain("\u001b");
  expect((await corvo("queues -o x", { env: { FORCE_COLOR: "1", NO_COLOR: "1" } })).err).toContain("\u001b[31m");
});

test("key, verbose and a path in the server's address", async () => {
  await corvo("queues --api-key k1");
  await corvo("queues", { env: { CORVO_API_KEY: "k2" } });
  await corvo("queues --api-key k1", { env: { CORVO_API_KEY: "k2" } });
  expect(server.seen.map((call) => call.headers["x-api-key"])).toEqual(["k1", "k2", "k1"]);
  server.on("GET /corvo/api/v1/queues", 200, []);
  const verbose = await corvo(`queues -v -o json --server ${server.url}/corvo/`);
  expect(verbose.out).toBe("[]\n");
  expect(verbose.err).toMatch(/^GET http:\S+\/corvo\/api\/v1\/queues 200 in \d+ ms\n$/);
});
