import { expect, test } from "vitest";
import { fakeCli } from "./support/fake-server.js";
import { shellWords } from "./support/run-cli.js";
import { jobA, jobB } from "./support/usual-responses.js";

const { server, corvo, calls } = fakeCli();

test("the default maximum does not shorten a long first delay, of a job or of a chain step", async () => {
  const step = (options: object) => ({ queue: "q", options });
  const capped = step({ retry_base_delay: "1h", retry_max_delay: "2h" });
  const chain = {
    steps: [{ queue: "q" }, step({ retry_base_delay: "1h" }), capped],
    on_exit: step({ retry_base_delay_ms: 600_001 }),
  };
  await corvo(["enqueue", "q", "{}", "--retry-base-delay", "1h", "--chain", JSON.stringify(chain)]);
  const unlimited = { retry_max_delay: "0s" };
  expect(JSON.parse(server.seen.at(-1)!.body)).toMatchObject({
    ...unlimited,
    chain: { steps: [{ queue: "q" }, step(unlimited), capped], on_exit: step(unlimited) },
  });
});

test("enqueue prints Corvo's line, sends the payload as typed, and every option", async () => {
  const plain = await corvo(["enqueue", "emails.send", '{"n": 1.0}']);
  expect(plain).toMatchObject({ code: 0, out: `Job enqueued: ${jobA} (status: pending)\n`, err: "" });
  expect(calls()).toEqual(['POST /api/v1/enqueue {"queue":"emails.send","payload":{"n": 1.0}}']);
  server.reset();
  const options =
    "--priority high --unique-key k --unique-period 2h --max-retries 5 --retry-backoff linear --retry-base-delay 1s --retry-max-delay 0s --scheduled-at 2026-05-01T09:30:00Z --expire-after 24h " +
    `--tags '{"a":1}' --tag tenant=acme --tag x=y=z --checkpoint '[1]' --parent-id ${jobB} --agent-max-iterations 8 --agent-max-cost-usd 2.5 --agent-iteration-timeout 2m --request-id r-1`;
  await corvo(["enqueue", "emails.send", "{}", ...shellWords(options)]);
  expect(JSON.parse(server.seen[0].body)).toEqual({
    queue: "emails.send",
    payload: {},
    priority: "high",
    unique_key: "k",
    unique_period: 7200,
    max_retries: 5,
    retry_backoff: "linear",
    retry_base_delay: "1s",
    retry_max_delay: "0s",
    scheduled_at: "2026-05-01T09:30:00Z",
    expire_after: "24h",
    tags: { a: 1, tenant: "acme", x: "y=z" },
    checkpoint: [1],
    parent_id: jobB,
    agent: { max_iterations: 8, max_cost_usd: 2.5, iteration_timeout: "2m" },
  });
  expect(server.seen[0].headers["idempotency-key"]).toBe("r-1");
});

test("enqueue takes files, standard input, a delay, and Corvo's empty defaults", async () => {
  await corvo("enqueue q @mail.json", { files: { "mail.json": '{"a":\n1}\n' } });
  await corvo("enqueue q -", { stdin: "[1]\n" });
  await corvo("enqueue q");
  await corvo("enqueue q -5 --max-retries -1 --priority '' --tags '' --agent-max-iterations 0");
  await corvo("enqueue q '{}' --delay 10m");
  const bodies = server.seen.filter(({ method }) => method === "POST").map((call) => call.body);
  expect(bodies.slice(0, 4)).toEqual([
    '{"queue":"q","payload":{"a":\n1}}',
    '{"queue":"q","payload":[1]}',
    '{"queue":"q"}',
    '{"queue":"q","payload":-5}',
  ]);
  expect(bodies[4]).toBe('{"queue":"q","payload":{},"delay_ms":600000}');
});

test("writes and reads give the server's bytes with -o json, bare names with -o name, indented text with --output-json", async () => {
  expect((await corvo("enqueue q '{}' -o json")).out).toBe(
    `{"job_id":"${jobA}","status":"pending","unique_existing":false}\n`,
  );
  expect((await corvo("enqueue q '{}' -o name")).out).toBe(`${jobA}\n`);
  expect((await corvo("enqueue q '{}' --output-json")).out).toBe(
    `{\n  "job_id": "${jobA}",\n  "status": "pending",\n  "unique_existing": false\n}\n`,
  );
  expect((await corvo("-o name enqueue q '{}'")).out).toBe(`${jobA}\n`);
  expect((await corvo("enqueue q '{}'", { env: { CORVO_OUTPUT: "name" } })).out).toBe(`${jobA}\n`);
  expect((await corvo("enqueue q '{}' -q")).out).toBe("");
  expect((await corvo(`retry ${jobA} -o json`)).out).toBe('{"status":"retried"}\n');
  expect((await corvo(`retry ${jobA} --output-json`)).out).toBe("Job retried\n");
  expect((await corvo("pause emails.send -o name")).out).toBe("emails.send\n");
  expect((await corvo("queues -o name")).out).toBe("emails.send\nreports.build\n");
  expect((await corvo("workers -o name")).out).toBe("w-1\n");
  expect((await corvo("status -o name")).out).toBe("node-1\n");
  server.on("GET /api/v1/queues", 200, '[ {"name":"a\\u003cb","pending":9007199254740993} ]');
  expect((await corvo("queues -o json")).out).toBe('[ {"name":"a\\u003cb","pending":9007199254740993} ]\n');
});

test("inspect prints indented JSON with exact numbers", async () => {
  const { out } = await corvo(`inspect ${jobA}`);
  expect(out).toBe(
    `{\n  "id": "${jobA}",\n  "queue": "emails.send",\n  "state": "dead",\n  "payload": {\n    "n": 1.0,\n    "html": "<b>"\n  },\n  "fence": 18446744073709551615\n}\n`,
  );
  expect((await corvo(`inspect ${jobA} -o json`)).out).toContain('"html":"\\u003cb\\u003e"');
  expect((await corvo(`inspect http://x/ui/jobs/${jobA}?tab=1 -o name`)).out).toBe(`${jobA}\n`);
});

test("verbs over jobs send the expected states, and name each of several jobs", async () => {
  await corvo(`retry ${jobA}`);
  expect(calls()).toEqual([
    `POST /api/v1/jobs/${jobA}/retry {"if_state":["pending","active","held","completed","retrying","dead","cancelled","scheduled","waiting","rolling_back","parked"]}`,
  ]);
  await corvo(`retry ${jobA} --if-state dead`);
  expect(calls().at(-1)).toBe(`POST /api/v1/jobs/${jobA}/retry {"if_state":["dead"]}`);
  expect((await corvo(`retry ${jobA} ${jobB} ${jobA}`)).out).toBe(`Job ${jobA} retried\nJob ${jobB} retried\n`);
  expect((await corvo("delete -", { stdin: `${jobA}\n\n  ${jobB}\n` })).out).toBe(
    `Job ${jobA} deleted\nJob ${jobB} deleted\n`,
  );
  expect(await corvo("delete -", { stdin: "" })).toMatchObject({
    code: 0,
    out: "",
    err: "no job ids on standard input: nothing done\n",
  });
  expect((await corvo("retry -", { stdin: `{"id": "${jobA}"}\n{"id": "${jobB}"}\n` })).out).toBe(
    `Job ${jobA} retried\nJob ${jobB} retried\n`,
  );
  expect(await corvo(`move ${jobA}`)).toMatchObject({
    code: 2,
    err: expect.stringContaining("the target queue is missing"),
  });
});

test("a retry that is held says why, and what to do", async () => {
  server.on(`POST /api/v1/jobs/${jobA}/retry`, 200, { status: "retried", hold_reason: "it may repeat work" });
  const { out, err } = await corvo(`retry ${jobA}`);
  expect(out).toBe("Job retried\n");
  expect(err).toContain("The job is held: it may repeat work\n");
  expect(err).toMatch(new RegExp(`corvo approve ${jobA}\n.*corvo reject ${jobA}\n`));
});

test("several jobs: what fails is named, the rest goes on, and the code says partly", async () => {
  server.on(`POST /api/v1/jobs/${jobB}/retry`, 400, {
    error: `job "${jobB}" not found`,
    code: "RETRY_ERROR",
    reason: "NOT_FOUND",
  });
  expect(await corvo(`retry ${jobA} ${jobB}`)).toMatchObject({
    code: 7,
    out: `Job ${jobA} retried\n`,
    err: `error: job "${jobB}" not found\nhint:  job IDs have 30 characters and start with job_; finished jobs are deleted according to their queue's retention (see corvo retention show QUEUE)\n1 of 2 jobs done, 1 failed\n`,
  });
  server.on(`POST /api/v1/jobs/${jobA}/retry`, 400, {
    error: `job "${jobA}" not found`,
    code: "RETRY_ERROR",
    reason: "NOT_FOUND",
  });
  expect((await corvo(`retry ${jobA} ${jobB}`)).code).toBe(3);
});

test("large integers keep their digits in requests and in tables", async () => {
  const json = '{"id":9007199254740993}';
  await corvo(["enqueue", "q", json]);
  expect(calls()[0]).toContain(json);
  const step = `{"name":"a","kind":"run","state":"completed","result":${json}}`;
  server.on(`GET /api/v1/jobs/${jobA}/steps`, 200, `{"steps":[${step}],"unread_signals":[]}`);
  expect((await corvo(`job steps ${jobA}`)).out).toContain(json);
  expect((await corvo(`job steps ${jobA} --fields result.id`)).out).toContain("9007199254740993");
});
