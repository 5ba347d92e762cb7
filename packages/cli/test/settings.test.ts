// What commands do with the settings that you leave out, and with flags that cannot take effect, against a real server.

import { beforeAll, expect, test } from "vitest";
import { serve, type TestServer } from "../../../server/test/harness.js";
import { runCli, shellWords } from "./support/run-cli.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve();
});

const run = (line: string) => runCli(shellWords(line), { env: { CORVO_SERVER: server.url } });

/** Runs a command that must succeed, and returns its output. */
async function corvo(line: string): Promise<string> {
  const { code, out, err } = await run(line);
  expect([line, code, err]).toEqual([line, 0, ""]);
  return out.trim();
}

test("schedule set keeps the settings that you leave out, unless you pass --reset", async () => {
  const shown = async () => (await server.rest.get("schedules/nightly")).text;
  const options = "--timezone Europe/Madrid --overlap skip --description sums --group acme --chain clean";
  await corvo(`schedule set nightly '30 2 * * *' reports '{"id":12345678901234567890}' ${options}`);
  await corvo("schedule set nightly '45 2 * * *' reports --sequence s");
  expect(await shown()).toContain('{"id":12345678901234567890}');
  expect(JSON.parse(await shown())).toMatchObject({
    cron: "45 2 * * *",
    timezone: "Europe/Madrid",
    overlap: "skip",
    description: "sums",
    job: { flow: { group: "acme", sequence: { key: "s" } }, chain: { steps: [{}, { queue: "clean" }] } },
  });
  await corvo("schedule set nightly '45 2 * * *' reports --reset");
  expect(JSON.parse(await shown())).toMatchObject({ timezone: "UTC", overlap: "allow" });
  expect(await shown()).not.toMatch(/12345|acme/);
});

test("a duration of schedule set replaces one that was given in milliseconds", async () => {
  await server.rest.post("schedules", { name: "ms", cron: "@daily", job: { queue: "q", expire_after_ms: 5000 } });
  await corvo("schedule set ms @daily q --expire-after 1h");
  const { job } = (await server.rest.get("schedules/ms")).json;
  expect([job.expire_after, job.expire_after_ms]).toEqual(["1h", undefined]);
});

test("role set removes a permission only with --reset", async () => {
  const allowed = async () => (await corvo("role list --no-headers")).split(/ {2,}/).at(-1);
  await corvo("role set triage --allow jobs:read+retry");
  expect(await run("role set triage --allow jobs:read --allow queues:read")).toMatchObject({
    code: 2,
    err: expect.stringContaining("would lose jobs:retry"),
  });
  await corvo("role set triage --allow jobs:read+retry --allow queues:read");
  await corvo("role set triage --allow jobs:read --reset");
  expect(await allowed()).toBe("jobs:read");
});

test.each([
  ["enqueue q --timeout 5s", "--time-limit"],
  ["schedule set s @daily q --timeout 5s", "--time-limit"],
  ["enqueue q --timezone Europe/Madrid", "--timezone needs --schedule"],
  ["enqueue q --schedule 2100-01-01T00:00:00Z --jitter 5s", "--jitter needs --schedule"],
  ["enqueue q --schedule 2100-01-01T00:00:00Z --scheduled-at 2101-01-01T00:00:00Z", "--scheduled-at"],
  ["enqueue q --unique-period 1h", "--unique-period needs --unique-key"],
  ["enqueue q --ignore-missing-dependencies", "needs --depends-on"],
  ["cluster status --voters 3", "--voters needs --wait"],
  ["queue drain q --no-wait --timeout 5s", "cannot be used together"],
  ["schedule next nightly --timezone Europe/Madrid", "--timezone"],
])("corvo %s is a usage error, because a flag would have no effect", async (line, text) => {
  expect(await run(line)).toMatchObject({ code: 2, err: expect.stringContaining(text) });
});

test.each([
  "--max-attempts 2 --backoff fixed --backoff-base 1s --backoff-max 1m",
  "--max-retries=2 --retry-backoff fixed --retry-base-delay 1s --retry-max-delay 1m",
])("enqueue takes %s", async (flags) => {
  expect(await server.rest.job(await corvo(`enqueue q ${flags} -o name`))).toMatchObject({
    max_retries: 2,
    retry_backoff: "fixed",
    retry_base_delay_ms: 1000,
    retry_max_delay_ms: 60_000,
  });
});
