import { expect, test } from "vitest";
import { fakeCli } from "./support/fake-server.js";
import { jobA, jobB, queueRow } from "./support/usual-responses.js";

const { server, corvo, calls } = fakeCli();

test("the LIMITS column shows a queue's maximum size", async () => {
  server.on("GET /api/v1/queues", 200, [{ name: "a", pending: 0, active: 0, held: 0, dead: 0, max_depth: 500 }]);
  expect((await corvo("queues")).out).toContain("500 waiting");
});

test("queues, workers and status as tables: plain in a pipe, ages and colours on a terminal", async () => {
  expect((await corvo("queues")).out).toMatchInlineSnapshot(`
    "QUEUE          PENDING  ACTIVE  HELD  COMPLETED  DEAD  PAUSED  SCHEDULED  WAITING  PARKED  RETRYING  LIMITS             OLDEST                DISK
    emails.send       1204      44     0          9   312                  3        0       0         1  -                  2026-01-01T11:42:00Z     -
    reports.build        0      44     0          9   312  yes             3        0       0         1  5 active, 100/60s  -                        -
    "
  `);
  expect((await corvo("queues", { tty: true, columns: 138, env: { NO_COLOR: "1" } })).out).toContain(
    "-                  18m        -\n",
  );
  const narrow = (await corvo("queues", { tty: true, columns: 80, env: { NO_COLOR: "1" } })).out.split("\n");
  expect(narrow[0]).toMatch(/^QUEUE .* PAUSED {2}SCHEDULED$/);
  expect(Math.max(...narrow.map((line) => line.length))).toBeLessThanOrEqual(80);
  expect((await corvo("queues", { tty: true })).out).toContain("\u001b[31m312\u001b[39m");
  expect((await corvo("queues --color never", { tty: true })).out).not.toContain("\u001b");
  expect((await corvo("queues --color always")).out).toContain("\u001b[");
  expect((await corvo("workers")).out).toBe(
    "ID   HOSTNAME  LAST HEARTBEAT        ACTIVE  SLOTS  SDK                     COMMAND  QUEUES\n" +
      "w-1  mbp       2026-01-01T11:59:57Z       2     10  corvo-typescript 0.4.0  -        emails.send,reports.build\n",
  );
  expect((await corvo("status")).out).toMatchInlineSnapshot(`
    "Mode: cluster  Status: healthy
    Node: node-1 (Leader)  Term: 2  Applied: 1234  Live jobs: 1251
    Memory: 3 MiB of 12 MiB

    QUEUE          PENDING  ACTIVE  HELD  COMPLETED  DEAD
    emails.send       1204      44     0          9   312
    reports.build        0      44     0          9   312
    "
  `);
  const both = JSON.parse((await corvo("status -o json")).out) as { cluster: { mode: string }; queues: unknown[] };
  expect([both.cluster.mode, both.queues.length]).toEqual(["cluster", 2]);
  const items = [{ kind: "node", message: "node b does not answer" }];
  server.on("POST /api/v1/live", 200, { conditions: items });
  expect((await corvo("status")).out.split("\n")[3]).toBe("Needs attention: node b does not answer");
  expect((JSON.parse((await corvo("status -o json")).out) as { attention: unknown }).attention).toEqual(items);
  server.on("POST /api/v1/live", 200, {});
  server.on("GET /api/v1/queues", 200, []).on("GET /api/v1/workers", 200, []);
  server.on("GET /api/v1/cluster/status", 200, { mode: "single" });
  expect((await corvo("workers")).out).toBe("No workers connected\n");
  expect(await corvo("status")).toMatchObject({
    out: "Mode: single  Status: unknown\n\nNo queues\n",
  });
  expect((await corvo("queues")).err).toContain("there are no queues yet");
});

test("control characters of data do not reach the terminal", async () => {
  server.on("GET /api/v1/workers", 200, [
    { id: "w\u001b[2J\n1", hostname: null, queues: null, last_heartbeat: "", started_at: "" },
  ]);
  expect((await corvo("workers")).out.split("\n")[1]).toMatch(/^w \[2J 1 +-/);
  server.on("GET /api/v1/queues", 500, { error: "bad \u001b]0;x\u0007", code: "INTERNAL_ERROR" });
  expect((await corvo("queues")).err).not.toContain("\u0007");
});

test("drain waits until no job is active", async () => {
  const active = [2, 2, 1, 0];
  server.onCall(
    "GET /api/v1/queues",
    (_seen, response) => void response.end(JSON.stringify([{ ...queueRow, active: active.shift() ?? 0 }])),
  );
  server.on("POST /api/v1/queues/emails.send/drain", 200, { status: "draining" });
  expect(await corvo("drain emails.send")).toMatchObject({
    code: 0,
    out: "Queue emails.send draining\n",
    err: "waiting for 2 active jobs\nwaiting for 1 active job\nno active jobs left\n",
  });
  server.on("GET /api/v1/queues", 200, [{ ...queueRow, active: 3 }]);
  expect(await corvo("drain emails.send --timeout 1ms")).toMatchObject({
    code: 6,
    err: expect.stringContaining("3 jobs are still active"),
  });
  const left = await corvo("drain emails.send", { interruptWhen: ({ err }) => err.includes("waiting") });
  expect(left).toMatchObject({ code: 130, err: expect.stringContaining("the queue stays paused") });
});

test("verbs over queues", async () => {
  const cases: [string, string, string][] = [
    ["drain emails.send --no-wait", "Queue emails.send draining", "POST /api/v1/queues/emails.send/drain"],
    ["destroy emails.send --confirm=true", "Queue emails.send destroyed", "DELETE /api/v1/queues/emails.send"],
    [
      "queue set-concurrency emails.send 10",
      "Queue emails.send: at most 10 active jobs",
      'POST /api/v1/queues/emails.send/concurrency {"max":10}',
    ],
    [
      "queue set-concurrency emails.send none",
      "Queue emails.send: no limit on active jobs",
      'POST /api/v1/queues/emails.send/concurrency {"max":null}',
    ],
    [
      "queue set-throttle emails.send 100 1m",
      "Queue emails.send: at most 100 jobs in 1m",
      'POST /api/v1/queues/emails.send/throttle {"rate":100,"window_ms":60000}',
    ],
    [
      "queue set-throttle emails.send --remove",
      "Queue emails.send: no throttle",
      "DELETE /api/v1/queues/emails.send/throttle",
    ],
    [
      "queue set-throttle emails.send none",
      "Queue emails.send: no throttle",
      "DELETE /api/v1/queues/emails.send/throttle",
    ],
  ];
  for (const [line, said, call] of cases) {
    server.seen.length = 0;
    expect([line, await corvo(line), calls()]).toEqual([
      line,
      { code: 0, out: `${said}\n`, err: "", asked: [], files: {} },
      [call],
    ]);
  }
  expect((await corvo("destroy emails.send -y")).out).toBe("Queue emails.send destroyed\n");
  for (const line of [
    "queue set-concurrency emails.send x",
    "queue set-throttle emails.send 5",
    "queue set-throttle emails.send 0 1s",
    "queue set-throttle emails.send 5 2d",
    "queue set-throttle emails.send 5 25h",
    "queue set-throttle emails.send 5 --remove",
    "queue set-throttle emails.send none 1s",
    "queue set-throttle emails.send none --remove",
  ]) {
    expect([line, (await corvo(line)).code]).toEqual([line, 2]);
  }
  server.on("POST /api/v1/queues/a%2Fb%20%C3%BC:1/pause", 200, { status: "paused" });
  expect((await corvo(["pause", "a/b ü:1"])).code).toBe(0);
});

test("on a terminal: questions before deleting, and a slip in a queue's name is caught; scripts and -y go on", async () => {
  server.on("POST /api/v1/queues/emails.send/clear", 200, { would_delete: 1207 });
  const no = await corvo("clear emails.send", { tty: true, typed: "n", env: { NO_COLOR: "1" } });
  expect(no).toMatchObject({
    code: 1,
    out: "",
    err: "nothing was changed\n",
    asked: ["Delete 1207 waiting jobs of queue emails.send, except for started workflows? [y/N] "],
  });
  expect(calls().filter((call) => call.startsWith("POST"))).toEqual([expect.stringContaining('"validate_only":true')]);
  expect(await corvo("clear emails.send", { tty: true, typed: "y" })).toMatchObject({ code: 0 });
  expect(await corvo("clear emails.send -y", { tty: true })).toMatchObject({ code: 0, asked: [] });
  expect(await corvo("clear emails.send", { tty: true, env: { CORVO_NO_PROMPT: "1" } })).toMatchObject({
    code: 0,
    asked: [],
  });
  expect(await corvo(`delete ${jobA} ${jobB}`, { tty: true, typed: "" })).toMatchObject({
    code: 1,
    asked: ["Delete 2 jobs? [y/N] "],
  });
  expect(await corvo(`delete ${jobA}`, { tty: true })).toMatchObject({ code: 0, asked: [] });

  const slip = await corvo("pause email.send", { tty: true, env: { NO_COLOR: "1" } });
  expect(slip.code).toBe(3);
  expect(slip.err).toBe(
    `error: no queue “email.send” on ${server.url}\nhint:  did you mean “emails.send”?   ·   list queues: corvo queue list   ·   use the new name anyway: corvo queue pause email.send -y\n`,
  );
  server.on("POST /api/v1/queues/email.send/pause", 200, { status: "paused" });
  expect((await corvo("pause email.send -y", { tty: true })).code).toBe(0);
  expect((await corvo("pause email.send")).code).toBe(0);
});
