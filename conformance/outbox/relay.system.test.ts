// `corvo outbox` with a real server, a real PostgreSQL and real SQLite files. The rows are written with plain SQL.

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { describe, expect, onTestFinished, test } from "vitest";
import { runCli } from "../../packages/cli/test/support/run-cli.js";
import { serve } from "../../server/test/harness.js";
import { withoutSearch } from "../../server/test/small-files.js";
import { FaultyProxy } from "../sdks/proxy.js";
import { startPostgres } from "./postgres.js";
import { connectPostgres, createOutbox, type Database, relayOnce, takePayloads } from "./testbed.js";

const [postgresUrl, server] = await Promise.all([startPostgres(), serve(withoutSearch)]);
const hourMs = 3_600_000;

const numbers = (count: number): number[] => Array.from({ length: count }, (_, n) => n);
const jobs = (queue: string, count: number) => numbers(count).map((payload) => ({ queue, payload }));
const payloads = (queue: string) => takePayloads(server.rest, queue);
/** Returns the payloads of the rows that are still in the table. */
const left = async (db: Database) =>
  (await db.query("SELECT job FROM corvo_outbox ORDER BY id")).map(({ job }) => JSON.parse(String(job)).payload);
const corvo = async (...argv: string[]) => {
  const outcome = await runCli(argv, { env: { CORVO_SERVER: server.url }, nowMs: Date.now });
  expect(outcome.code, outcome.err).toBe(0);
  return outcome.out;
};

/** Runs a relay until `stop` is called or the test ends. */
function startRelay(db: Database, url = server.url) {
  const interrupt = new AbortController();
  let log = "";
  const ended = runCli(["outbox", "relay"], {
    env: { DATABASE_URL: db.url, CORVO_SERVER: url },
    interrupt: interrupt.signal,
    onError: (all) => (log = all),
  });
  const stop = () => {
    interrupt.abort();
    return ended;
  };
  onTestFinished(async () => void (await stop()));
  return { stop, log: () => log };
}

type Reply = { status: number; text: string };

/** Starts a proxy whose `handle` decides about each request. */
async function proxy(handle: (body: string, forward: () => Promise<Reply>) => Promise<Reply> | Reply) {
  const listener = createServer(async (request, response) => {
    const body = await text(request);
    const reply = await handle(body, () => server.rest.call("POST", request.url!, body));
    response.writeHead(reply.status).end(reply.text);
  });
  await once(listener.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => listener.close().closeAllConnections());
  return { url: `http://127.0.0.1:${(listener.address() as AddressInfo).port}` };
}

/** Corvo adds the jobs, but the relay does not learn of it, as if it had crashed before it deleted the rows. */
const losingResponses = () => proxy(async (_, forward) => ({ ...(await forward()), status: 504, text: "" }));

describe.each(["postgres", "sqlite"] as const)("with %s", (kind) => {
  const open = () => createOutbox(kind, postgresUrl);

  test("a row that is sent again does not bring back its deleted job", async () => {
    const db = await open();
    const queue = `${kind}.deleted`;
    await db.insert({ queue, payload: 1 }, { queue, payload: 2, idempotency_key: queue });
    await relayOnce(db, await losingResponses());
    expect((await server.rest.get(`queues/${queue}`)).json.pending).toBe(2);
    await server.rest.post(`queues/${queue}/clear`, {});
    expect(await left(db)).toEqual([1, 2]);
    expect((await relayOnce(db, server)).code).toBe(0);
    expect(await payloads(queue)).toEqual([]);
  });

  test("of 500 rows, the one with an empty queue name is marked, and the others become jobs in order", async () => {
    const db = await open();
    const queue = `${kind}.many`;
    await db.insert(...jobs(queue, 500).with(321, { queue: "", payload: 321 }));
    expect(await corvo("outbox", "status", db.url)).toMatch(/^Waiting: 500 \(the oldest for \S+\)\nFailed: {2}0\n$/);
    expect(await relayOnce(db, server)).toMatchObject({
      code: 7,
      out: "Rows sent: 499. Rows marked with an error: 1.\n",
      err: expect.stringContaining("Row 322 was rejected and will not be retried"),
    });
    expect(await payloads(queue)).toEqual(numbers(500).filter((n) => n !== 321));
    expect(await db.errors()).toEqual([expect.stringMatching(/^REQUIRED: queue is required/)]);
    expect(await corvo("outbox", "status", db.url)).toMatch(
      /^Waiting: 0\nFailed: {2}1\n\n ID.*\n322 .*REQUIRED: queue/,
    );
    expect(JSON.parse(await corvo("outbox", "status", db.url, "-o", "json"))).toMatchObject({
      waiting: 0,
      oldest_age_seconds: 0,
      failed: 1,
      failed_rows: [{ id: "322", created_at: expect.stringMatching(/^\d{4}-.*T.*Z$/) }],
    });

    await db.query("UPDATE corvo_outbox SET error = NULL, job = $1", JSON.stringify({ queue, payload: "repaired" }));
    expect((await relayOnce(db, server)).code).toBe(0);
    expect(await payloads(queue)).toEqual(["repaired"]);
  });

  test("every kind of bad row is marked, and none of them blocks or changes another row", async () => {
    const db = await open();
    const queue = `${kind}.bad`;
    const bad: [job: object | string, error: RegExp][] = [
      ["", /^INVALID_JSON/],
      [`{"queue":"${queue}"},{"queue":"${queue}"}`, /^INVALID_JSON/],
      ["[]", /^INVALID_JSON: the job must be a JSON object/],
      ["{}", /^REQUIRED/],
      [{ queue, max_retries: "many" }, /max_retries/],
      [{ queue, validate_only: true }, /^INVALID_VALUE: The field "validate_only"/],
      [{ queue, depends_on: ["job_00000000000000000000000000"] }, /^NOT_FOUND/],
      [{ queue, batch_id: "no\u0000such" }, /^[A-Z_]+: .*batch/],
      [`{"queue":"${queue}","payload":${"[".repeat(20_000)}${"]".repeat(20_000)}}`, /^INVALID_/],
      [{ queue, payload: "x".repeat(4_000_000) }, /^PAYLOAD_TOO_LARGE/],
      [{ queue, payload: "x".repeat(16 * 1024 * 1024) }, /^TOO_LARGE/],
    ];
    await db.insert(...bad.flatMap(([job], payload) => [job, { queue, payload }]));
    await db.query("INSERT INTO corvo_outbox (key, job) VALUES ('', $1)", JSON.stringify({ queue }));
    expect((await relayOnce(db, server)).code).toBe(7);
    expect(await db.errors()).toEqual([
      ...bad.map(([, error]) => expect.stringMatching(error)),
      "REQUIRED: the column key is empty",
    ]);
    expect(await payloads(queue)).toEqual(numbers(bad.length));
  });

  test("a payload keeps its bytes, including NUL and a number that JavaScript cannot hold", async () => {
    const db = await open();
    const payload = '{"text": "a\\u0000ü😀", "id":9007199254740993}';
    await db.insert(` {"queue":"${kind}.bytes","payload":${payload}}\n`);
    expect((await relayOnce(db, server)).code).toBe(0);
    const { jobs } = await server.rpc.worker.fetchBatch({ queues: [`${kind}.bytes`], workerId: "test", count: 1 });
    expect(jobs[0].payloadJson).toBe(payload);
  });

  test("rows of 3 MB arrive, although together they do not fit into one request", async () => {
    const db = await open();
    const queue = `${kind}.megabytes`;
    await db.insert(...numbers(6).map((n) => ({ queue, payload: [n, "x".repeat(3_000_000)] })));
    expect((await relayOnce(db, server)).code).toBe(0);
    const arrived = (await payloads(queue)) as [number, string][];
    expect(arrived.map(([n, text]) => [n, text.length])).toEqual(numbers(6).map((n) => [n, 3_000_000]));
  });

  test("a request has at most 4 MiB, and becomes smaller for a proxy with a lower limit", async () => {
    const db = await open();
    const queue = `${kind}.large`;
    await db.insert(...numbers(22).map((n) => ({ queue, payload: [n, "x".repeat(200_000)] })));
    const sizes: number[] = [];
    const limited = await proxy((body, forward) => {
      sizes.push(body.length);
      return body.length > 2 ** 21 ? { status: 413, text: "<html>Too large</html>" } : forward();
    });
    expect((await relayOnce(db, limited)).code).toBe(0);
    expect(Math.floor(sizes[0] / 200_000)).toBe(20);
    expect((await payloads(queue)).map((payload) => (payload as number[])[0])).toEqual(numbers(22));
  });

  test("the rows of a full queue wait in order, and do not block the rows behind them", async () => {
    const db = await open();
    const [full, other] = [`${kind}.full`, `${kind}.other`];
    await corvo("queue", "set-depth", full, "3");
    await db.insert(...jobs(full, 1200), ...jobs(other, 2));
    expect(await relayOnce(db, server)).toMatchObject({ code: 7, out: expect.stringContaining("Rows sent: 5.") });
    expect(await payloads(other)).toEqual([0, 1]);

    const relay = startRelay(db);
    await expect
      .poll(relay.log)
      .toContain(`Queue "${full}" cannot accept jobs now, so its rows will be retried: QUEUE_FULL`);
    await db.insert({ queue: other, payload: 2 });
    await expect.poll(() => payloads(other)).toEqual([2]);
    expect(await db.errors()).toEqual(Array(1197).fill(null));
    await corvo("queue", "set-depth", full, "none");
    await expect.poll(db.errors).toEqual([]);
    expect(await payloads(full)).toEqual(numbers(1200));
    expect(await relay.stop()).toMatchObject({ code: 0, out: "Rows sent: 1198. Rows marked with an error: 0.\n" });
  });

  test("a full group blocks only its own rows, and the rows that follow them in a sequence", async () => {
    const db = await open();
    const queue = `${kind}.groups`;
    const sequence = { key: "order" };
    await corvo("group", "set-depth", queue, "1");
    const flows = [{ group: "big" }, { group: "big", sequence }, { group: "small" }, { sequence }, undefined];
    await db.insert(...flows.map((flow, payload) => ({ queue, payload, flow })));
    const { code, err } = await relayOnce(db, server);
    expect([code, await left(db), await db.errors()]).toEqual([7, [1, 3], [null, null]]);
    expect(err).toContain(`Group "big" of queue "${queue}" cannot accept jobs now`);
  });

  test.each([
    ["limit", { limits: [{ name: "missing" }] }],
    ["size", { group: "x".repeat(16 * 1024 * 1024) }],
  ])("a row with a bad %s blocks only its sequence, also after a restart, until it is repaired", async (name, bad) => {
    const db = await open();
    const queue = `${kind}.${name}`;
    const job = (payload: number, key: string, more = {}) => ({ queue, payload, flow: { sequence: { key }, ...more } });
    await db.insert(job(0, "a", bad), job(1, "a"), { ...job(2, "a"), queue: `${queue}.other` }, job(3, "b"));
    await relayOnce(db, server);
    expect(await left(db)).toEqual([0, 1]);
    const relay = startRelay(db);
    await expect.poll(relay.log).toContain(`Sequence "a" of queue "${queue}" waits until you repair or delete row 1`);
    await db.insert(job(4, "a"), job(5, "b"));
    await expect.poll(db.errors).toEqual([expect.any(String), null, null]);
    await db.query("UPDATE corvo_outbox SET error = NULL, job = $1 WHERE id = 1", JSON.stringify(job(0, "a")));
    await expect.poll(db.errors).toEqual([]);
    const { jobs } = await server.rpc.worker.fetchBatch({ queues: [queue], workerId: "test", count: 9 });
    expect(jobs.map(({ payloadJson }) => payloadJson)).toEqual(["3", "0"]);
  });

  test("a row that is sent again three hours later adds no second job", async () => {
    const db = await open();
    const queue = `${kind}.again`;
    await db.insert({ queue, payload: 0 }, { queue, payload: 1, idempotencyKey: "" });
    expect((await relayOnce(db, await losingResponses())).code).toBe(6);
    expect(await db.errors()).toEqual([null, null]);
    await server.advance(3 * hourMs);
    expect((await relayOnce(db, server)).code).toBe(0);
    expect([await payloads(queue), await db.errors()]).toEqual([[0, 1], []]);
  });
});

test("--dedupe-window 1h recognizes a row for an hour, and a job's own idempotency key counts for a day", async () => {
  const db = await createOutbox("sqlite", "");
  const own = { queue: "window", payload: "own", idempotency_key: "order-1" };
  await db.insert({ queue: "window", payload: "plain" }, own, own);
  const losing = await losingResponses();
  await relayOnce(db, losing, "--dedupe-window", "1h");
  await relayOnce(db, losing, "--dedupe-window", "1h");
  await server.advance(3 * hourMs);
  expect((await relayOnce(db, server, "--dedupe-window", "1h")).code).toBe(0);
  expect(await payloads("window")).toEqual(["plain", "own", "plain"]);
});

test("errors that are not a row's fault delete nothing and mark nothing", async () => {
  const db = await createOutbox("sqlite", "");
  await db.insert({ queue: "outage", payload: 0 });
  const refusal = (status: number, reason: string, field = "") => ({
    status,
    text: JSON.stringify({ error: reason, reason, field }),
  });
  const replies: Reply[] = [
    { status: 200, text: "<html>Please sign in</html>" },
    { status: 302, text: "" },
    { status: 400, text: "The plain HTTP request was sent to HTTPS port" },
    { status: 404, text: "404 page not found" },
    refusal(401, "UNAUTHENTICATED"),
    refusal(403, "FORBIDDEN"),
    refusal(429, "OVERLOADED"),
    refusal(429, "MEMORY_FULL", "jobs[0].queue"),
    refusal(503, "DISK_FULL"),
  ];
  for (const reply of replies) {
    const { code } = await relayOnce(db, await proxy(() => reply));
    expect([reply, code === 0, await db.errors()]).toEqual([reply, false, [null]]);
  }
  for (const namespace of ["missing", "Not a name"]) {
    const { code } = await relayOnce(db, server, "--namespace", namespace);
    expect([namespace, code === 0, await db.errors()]).toEqual([namespace, false, [null]]);
  }

  let failures = 2;
  const relay = startRelay(db, (await proxy((_, forward) => (failures-- > 0 ? replies.at(-1)! : forward()))).url);
  await expect.poll(db.errors).toEqual([]);
  expect((await relay.stop()).err).toMatch(
    /\.\n\S+ The relay will retry after this error: DISK_FULL\n\S+ The relay has recovered/,
  );
  expect(await payloads("outage")).toEqual([0]);
});

test("the rows of a queue that the API key may not use wait, and do not block the others", async () => {
  const db = await createOutbox("sqlite", "");
  const secured = await serve(withoutSearch);
  onTestFinished(secured.stop);
  const { json: admin } = await secured.rest.post("auth/keys", { name: "admin", role: "admin" });
  const rest = secured.rest.with({ "X-API-Key": admin.api_key });
  const { json: scoped } = await rest.post("auth/keys", { name: "relay", role: "worker", queue_scope: "mail" });
  await db.insert({ queue: "billing" }, { queue: "mail", payload: 1 });
  expect((await relayOnce(db, secured, "--api-key", scoped.api_key)).err).toContain(
    '"billing" cannot accept jobs now, so its rows will be retried: FORBIDDEN',
  );
  expect([await takePayloads(rest, "mail"), await db.errors()]).toEqual([[1], [null]]);
});

test("a row with a lower ID that commits later is sent, also after PostgreSQL has closed the relay's connection", async () => {
  const db = await createOutbox("postgres", postgresUrl);
  const slow = await connectPostgres(postgresUrl);
  await slow.query(`BEGIN; INSERT INTO corvo_outbox (job) VALUES ('{"queue":"late","payload":"slow"}')`);
  await db.insert({ queue: "late", payload: "fast" });
  const relay = startRelay(db);
  await expect.poll(db.errors).toEqual([]);
  await db.query("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'corvo outbox'");
  await expect.poll(relay.log).toContain("cannot use the database");
  await slow.query("COMMIT");
  await expect.poll(db.errors).toEqual([]);
  expect(await payloads("late")).toEqual(["fast", "slow"]);
});

test("a row does not overtake a row of its sequence that another relay has locked", async () => {
  const db = await createOutbox("postgres", postgresUrl);
  await db.insert(
    ...["a", "a", "b"].map((key, payload) => ({ queue: "locked", payload, flow: { sequence: { key } } })),
  );
  const other = await connectPostgres(postgresUrl);
  await other.query("BEGIN; SELECT 1 FROM corvo_outbox WHERE id = 1 FOR UPDATE");
  await relayOnce(db, server);
  expect(await left(db)).toEqual([0, 1]);
});

test("a quota that concerns one job blocks only that row", async () => {
  const db = await createOutbox("sqlite", "");
  await db.insert({ queue: "quota", payload: "dependent" }, { queue: "quota", payload: "plain" });
  const text = JSON.stringify({ error: "Too many.", reason: "QUOTA_EXCEEDED", field: "jobs[0].depends_on" });
  await relayOnce(db, await proxy((body, forward) => (body.includes("dependent") ? { status: 429, text } : forward())));
  expect([await left(db), await db.errors()]).toEqual([["dependent"], [null]]);
});

test("a relay stops while PostgreSQL does not respond", async () => {
  const db = await createOutbox("postgres", postgresUrl);
  const relay = startRelay(db);
  await expect.poll(relay.log).toContain("Relaying rows");
  const migration = await connectPostgres(postgresUrl);
  await migration.query("BEGIN; LOCK TABLE corvo_outbox");
  await expect.poll(() => db.query("SELECT pid FROM pg_locks WHERE NOT granted")).toHaveLength(1);
  expect((await relay.stop()).code).toBe(0);
  expect(relay.log()).not.toContain("will retry");
});

test.each([
  ["postgres", "a second relay skips the rows that the first is sending", 1],
  ["sqlite", "the application and a second relay can write while the first relay waits for Corvo", 2],
] as const)("with %s, %s", async (kind, _, sentBySecond) => {
  const db = await createOutbox(kind, postgresUrl);
  const queue = `${kind}.two`;
  await db.insert({ queue, payload: 0 });
  let second = "";
  const slow = await proxy(async (_, forward) => {
    await db.insert({ queue, payload: 1 });
    second = (await relayOnce(db, server)).out;
    return forward();
  });
  expect((await relayOnce(db, slow)).code).toBe(0);
  expect(second).toContain(`Rows sent: ${sentBySecond}.`);
  expect([(await payloads(queue)).sort(), await db.errors()]).toEqual([[0, 1], []]);
});

test("a wrong database ends the command with an error that does not show the password", async () => {
  const db = await createOutbox("postgres", postgresUrl);
  await db.query("DROP TABLE corvo_outbox");
  for (const [argv, code, error] of [
    [["relay"], 2, "no database URL was provided"],
    [["relay", "mysql://app:secret@db/shop"], 2, "must start with postgres:// or sqlite:"],
    [["relay", "postgres://app:secret@127.0.0.1:1/shop"], 6, "ECONNREFUSED"],
    [["relay", db.url], 3, "the database has no table corvo_outbox"],
    [["relay", db.url, "--dedupe-window", "2h"], 2, "use 24h or 1h"],
    [["status", "sqlite:missing.db"], 6, "unable to open database file"],
    [["schema", "mysql"], 2, "use postgres or sqlite"],
  ] as const) {
    const outcome = await runCli(["outbox", ...argv]);
    expect(outcome).toMatchObject({ code, err: expect.stringContaining(error) });
    expect(outcome.err).not.toContain("secret");
  }
});

test("a relay replaces its connections to PostgreSQL and Corvo when they go silent", async () => {
  const db = await createOutbox("postgres", postgresUrl);
  const proxies = await Promise.all(
    [db.url, server.url].map((url) => FaultyProxy.listen(() => Number(new URL(url).port))),
  );
  for (const one of proxies) onTestFinished(() => one.close());
  const url = Object.assign(new URL(db.url), { port: proxies[0].port }).href;
  const relay = startRelay({ ...db, url }, proxies[1].url);
  await db.insert({ queue: "silent", payload: 1 });
  await expect.poll(() => left(db)).toEqual([]);
  // The relay is idle once it has sent its next poll.
  const { requestBytes } = proxies[0];
  await expect.poll(() => proxies[0].requestBytes).toBeGreaterThan(requestBytes);
  for (const one of proxies) one.set({ forgetsConnections: true });
  await db.insert({ queue: "silent", payload: 2 });
  // An ordinary statement would time out only after a minute.
  await expect.poll(() => left(db), { timeout: 55_000 }).toEqual([]);
  expect(relay.log()).toContain("within 12s");
  expect(await payloads("silent")).toEqual([1, 2]);
});
