// The commands and flags for limits, groups and sequences, against a real server.

import { beforeAll, expect, test } from "vitest";
import { serve, type TestServer } from "../../../server/test/harness.js";
import { runCli, shellWords } from "./support/run-cli.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve();
  // A limit on a queue that does not exist gets a warning.
  for (const queue of ["a", "b", "docs", "mail"]) await server.rest.post(`queues/${queue}/concurrency`, { max: 100 });
});

const run = (line: string) => runCli(shellWords(line), { env: { CORVO_SERVER: server.url } });

/** Runs a command that must succeed, and returns its output. */
async function corvo(line: string): Promise<string> {
  const { code, out, err } = await run(line);
  expect([line, code, err]).toEqual([line, 0, expect.not.stringContaining("warning")]);
  return out.trim();
}

test("changing one value of a limit keeps the others, and a default burst follows the rate", async () => {
  const set = async (flags: string) => (await corvo(`limit set api ${flags}`)).replace(/^Limit api\W+/, "");
  expect(await set("--queues a,b --rate 6000 --period 1m")).toBe(
    "created: 6000/60s with a burst of 10 for each key, in a, b",
  );
  expect(await set("--concurrency 5")).toBe("updated: 5 at a time, 6000/60s with a burst of 10 for each key, in a, b");
  expect(await set("--rate 12000")).toContain("5 at a time, 12000/60s with a burst of 20 ");
  await set("--burst 20");
  expect(await set("--rate 600 --queues a")).toBe(
    "updated: 5 at a time, 600/60s with a burst of 20 for each key, in a",
  );
  expect(await set("--rate none --dry-run")).toContain("nothing was changed");
  expect(await set("--rate none")).toBe("updated: 5 at a time for each key, in a");
});

test.each(["acme", ""])("changing one value of the key '%s' keeps its own values, and only those", async (key) => {
  await corvo("limit set plan --queues a --concurrency 5 --rate 10");
  await corvo("limit set plan --key other --rate 70");
  const set = async (flags: string) => (await corvo(`limit set plan --key=${key} ${flags}`)).split(": ")[1];
  await set("--concurrency 5");
  expect(await set("--period 1m")).toBe("5 at a time, 10/60s with a burst of 1");
  await corvo("limit set plan --concurrency 1 --rate 30");
  expect(await set("--burst 9")).toBe("5 at a time, 30/60s with a burst of 9");
  expect(await set("--reset")).toBe("1 at a time, 30/1s with a burst of 3, like the limit's other keys");
});

test("explain names the limit and its holders, and its remedies let the job start", async () => {
  await corvo("limit set tenant --queues mail --concurrency 1");
  const enqueue = () => corvo("enqueue mail --group acme --use 'tenant:acme inc' -o name");
  const [first, second] = [await enqueue(), await enqueue()];
  await corvo("job fetch mail --worker w1");
  await corvo("limit pause tenant --key 'acme inc'");
  expect(await corvo("limit keys tenant --no-headers")).toMatch(
    new RegExp(`^acme inc +paused +1 +1/1 .* ${first}@w1$`),
  );
  expect(await corvo("group list mail --no-headers")).toMatch(/^acme +1 +1 +1 +2$/);
  for (const verb of ["resume", "set"]) {
    expect(await corvo("queue demand mail")).toBe("Demand: 1 (1 running, 0 could start now)");
    const explained = await corvo(`explain ${second}`);
    expect(explained).toContain(first);
    await corvo(new RegExp(`corvo (limit ${verb} .*)`).exec(explained)![1]);
  }
  expect(await corvo("queue demand mail unknown -o name")).toBe("2");
  expect(await corvo("list --limit-name tenant --limit-key 'acme inc' --state pending -o name")).toBe(second);
  expect(await run("limit pause tenant")).toMatchObject({ code: 2, err: expect.stringContaining("with --key") });
});

test("a circuit breaker keeps its options, shows its outage, and can be probed, reset and removed", async () => {
  await server.rest.post("queues/crm/concurrency", { max: 100 });
  expect(await corvo("limit set crm --queues crm --breaker")).toContain(
    "unlimited with a circuit breaker for each key",
  );
  await corvo("limit set crm --breaker-failures 1");
  await corvo("limit set crm --breaker-give-up 2h");
  await corvo("limit set crm --concurrency 9");
  expect(await corvo("limit show crm")).toMatch(/^Breaker: +trips after 1 failure, and gives up after 2h$/m);

  const [first, second] = [await corvo("enqueue crm -o name"), await corvo("enqueue crm -o name")];
  await corvo("enqueue crm --use crm:acme --delay 1h");
  await server.rest.take("crm");
  await server.rest.post(`fail/${first}`, { error: "connection refused" });
  const { out, err } = await run("limit keys crm");
  expect(out).toMatch(/^\(none\) +tripped +1 /m);
  expect(err).toMatch(/\(none\) tripped .*"connection refused"/);
  const remedy = /corvo (limit probe .*)/.exec(await corvo(`explain ${second}`))![1];
  expect(await corvo(remedy)).toContain("the next job can start as a probe");
  expect(await corvo("queue demand crm -o name")).toBe("1");
  expect(await corvo("limit reset crm --key=")).toContain("circuit breaker reset");
  expect(await corvo("limit probe crm --key=")).toContain("not tripped");

  expect(await corvo("limit set crm --no-breaker")).toContain("updated: 9 at a time for each key");
  for (const flags of ["--no-breaker --breaker-failures 2", "--key acme --breaker", "--breaker-give-up 0s"])
    expect((await run(`limit set crm ${flags}`)).code).toBe(2);
});

test("jobs and schedules get their flow from the flags, and a merge is reported", async () => {
  for (const name of ["host", "tokens"]) await corvo(`limit set ${name} --queues docs --concurrency 9`);
  const flags =
    "--group g --use host:a:b=c=1 --use tokens=1200 --time-limit 5m --sequence s --sequence-mode replace --sequence-max-delay 1m --hold-on-failure";
  const id = await corvo(`enqueue docs ${flags} -o name`);
  expect(JSON.parse(await corvo(`inspect ${id}`))).toMatchObject({
    time_limit_ms: 300_000,
    flow: {
      group: "g",
      limits: [
        { name: "host", key: "a:b=c", cost: 1 },
        { name: "tokens", cost: 1200 },
      ],
      sequence: { key: "s", mode: "replace", max_delay_ms: 60_000, hold_on_failure: true },
    },
  });
  expect(await corvo(`enqueue docs ${flags}`)).toMatch(`No job was added: the request was merged into ${id}`);
  await corvo(`schedule set nightly @daily docs ${flags}`);
  expect(await corvo("schedule run nightly")).toMatch(new RegExp(`^No job was added: the run was merged into ${id}`));
});

test.each([
  ["enqueue q --use tenant:", "must be LIMIT"],
  ["enqueue q --use tokens:acme=12k", "the cost must be an integer"],
  ["enqueue q --use tokens=0", "from 1 to"],
  ["enqueue q --group=", "--group is empty"],
  ["enqueue q --hold-on-failure", "needs --sequence"],
  ["enqueue q --sequence s --sequence-mode collect", "--sequence-size must be used together"],
  ["limit set new --concurrency 1", "needs --queues"],
  ["limit set new", "nothing to set"],
  ["limit set new --key k --queues q", "cannot be used together"],
  ["limit pause new --key k --for 0s", "longer than 0"],
  ["bulk delete --queue q --group= --yes", "--group is empty"],
  [`bulk delete --where 'queue:q sequence:""' --yes`, "sequence is empty, which would match every job"],
])("corvo %s is a usage error", async (line, text) => {
  expect(await run(line)).toMatchObject({ code: 2, err: expect.stringContaining(text) });
});
