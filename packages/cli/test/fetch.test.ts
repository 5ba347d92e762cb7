import { expect, test } from "vitest";
import { FakeServer, fakeCli } from "./support/fake-server.js";
import { fetchedText, jobA, jobB } from "./support/usual-responses.js";

const { server, corvo, calls } = fakeCli();

test("fetch prints jobs with exact fences and says how to finish on a terminal", async () => {
  const { out, err } = await corvo("job fetch emails.send other --worker w-1");
  expect(out).toBe(
    `JOB                                        FENCE  QUEUE        ATTEMPT  LEASE  PAYLOAD\n${jobA}  9007199254740993  emails.send      1/3    60s  {"to":"ada@example.com","n":1.0}\n`,
  );
  expect(err).toBe("");
  expect(calls()).toEqual([
    'POST /api/v1/fetch {"queues":["emails.send","other"],"worker_id":"w-1","hostname":"testhost"}',
  ]);
  expect((await corvo("job fetch emails.send -o json")).out).toBe(fetchedText);
  expect((await corvo("job fetch emails.send --count 2 -o name")).out).toBe(`${jobA}\n${jobB}\n`);
  const tty = await corvo("job fetch emails.send --lease 5m --count 2", {
    tty: true,
    columns: 100,
    env: { NO_COLOR: "1" },
  });
  expect(tty.out.split("\n")[1]).toBe(`${jobA}  9007199254740993  emails.send      1/3    60s  {"to":"ada@example.c…`);
  expect(tty.err).toBe(
    `hint:  when done: corvo job ack ${jobA} --fence 9007199254740993   ·   corvo job fail ${jobA} "what went wrong" --fence 9007199254740993\n`,
  );
  expect(calls().at(-1)).toBe(
    'POST /api/v1/fetch/batch {"queues":["emails.send"],"worker_id":"cli@testhost","hostname":"testhost","timeout":300,"count":2}',
  );
});

test("fetch that finds nothing is a success that prints nothing", async () => {
  server.on("POST /api/v1/fetch", 204, "");
  server.on("POST /api/v1/fetch/batch", 200, { jobs: [] });
  expect(await corvo("job fetch emails.send")).toMatchObject({ code: 0, out: "", err: "no job arrived within 30s\n" });
  expect(await corvo("job fetch emails.send --count 3 -q -o json")).toMatchObject({
    code: 0,
    out: '{"jobs":[]}\n',
    err: "",
  });
  const tty = await corvo("job fetch email.send", { tty: true, env: { NO_COLOR: "1" } });
  expect(tty.err).toBe(
    'no job arrived within 30s\nhint:  queue "email.send" does not exist; did you mean "emails.send"?\n',
  );
});

test("fetch: a wait beyond the server's is several polls, --wait 0 looks first", async () => {
  let polls = 0;
  server.onCall("POST /api/v1/fetch", (_, response) => {
    if (++polls < 4) response.writeHead(204).end();
    else response.writeHead(200).end(fetchedText);
  });
  expect((await corvo("job fetch emails.send --lease 1s --wait 3s -o name")).out).toBe("");
  expect(polls).toBe(3);
  expect((await corvo("job fetch emails.send --lease 1s --wait 3s -o name")).out).toBe(`${jobA}\n`);
  expect(polls).toBe(4);

  server.reset();
  expect(await corvo("job fetch reports.build --wait 0")).toMatchObject({
    code: 0,
    out: "",
    err: "no job is waiting\n",
  });
  expect(calls()).toEqual(["GET /api/v1/queues"]);
  expect((await corvo("job fetch emails.send --wait 0 -o name")).out).toBe(`${jobA}\n`);
  server.on("GET /api/v1/queues", 403, { error: "insufficient role permissions", code: "FORBIDDEN" });
  expect((await corvo("job fetch emails.send --wait 0 -o name")).out).toBe(`${jobA}\n`);
});

test("fetch: a wait below the server's gives the poll up, and the server sees it go", async () => {
  const silent = await new FakeServer().start();
  silent.onCall("POST /api/v1/fetch/batch", () => {});
  expect(await corvo(`job fetch emails.send --count 5 --wait 100ms -o json --server ${silent.url}`)).toMatchObject({
    code: 0,
    out: '{"jobs":[]}\n',
    err: "no job arrived within 100ms\n",
  });
  await expect.poll(() => silent.abandoned, { timeout: 20_000 }).toBe(silent.seen.length);
  await silent.stop();
});

test("ack and fail hand the fence back exactly", async () => {
  expect((await corvo(`job ack ${jobA} --fence 18446744073709551615 --result '{"ok": true}' --request-id r`)).out).toBe(
    `Job ${jobA} completed\n`,
  );
  expect(calls()).toEqual([`POST /api/v1/ack/${jobA} {"result":{"ok": true},"fence":18446744073709551615}`]);
  expect(server.seen[0].headers["idempotency-key"]).toBe("r");
  expect((await corvo("job ack - -o name", { stdin: `${jobA}\n${jobB}\n` })).out).toBe(`${jobA}\n${jobB}\n`);
  expect(await corvo(`job ack ${jobA} ${jobB} --fence 7`)).toMatchObject({
    code: 2,
    err: expect.stringContaining("--fence works with only one job, but you passed 2"),
  });
  expect((await corvo(`job ack ${jobA} --fence -1`)).code).toBe(2);
  expect((await corvo(`job ack ${jobA} --fence 18446744073709551616`)).code).toBe(2);

  const failed = await corvo(["job", "fail", jobA, "SMTP 535", "--fence", "7", "--backtrace", "@t.txt"], {
    files: { "t.txt": "at x\n" },
  });
  expect(failed.out).toBe(`Job ${jobA}: retrying at 2026-01-01T12:00:05Z (1 attempt left)\n`);
  expect(calls().at(-1)).toBe(`POST /api/v1/fail/${jobA} {"error":"SMTP 535","backtrace":"at x\\n","fence":7}`);
  server.on(`POST /api/v1/fail/${jobA}`, 200, { status: "dead", attempts_remaining: 0 });
  expect((await corvo(["job", "fail", jobA, "x"])).out).toBe(`Job ${jobA}: dead (no attempts left)\n`);
});
