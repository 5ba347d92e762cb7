// `corvo apply` and `corvo export-config`, against a real server.
import { Ajv } from "ajv";
import { expect, test } from "vitest";
import * as yaml from "yaml";
import { serve } from "../../../server/test/harness.js";
import { withoutSearch } from "../../../server/test/small-files.js";
import { runCli, type Surroundings, shellWords } from "./support/run-cli.js";

const secrets = { HOOK_SECRET: "first-secret", SLACK_URL: "https://hooks.example.com/T0/very-private" };

async function start() {
  const server = await serve({ ...withoutSearch, "admin-password": "the-admin-password" });
  const corvo = (line: string, { env, ...around }: Surroundings = {}) =>
    runCli(shellWords(line), {
      ...around,
      env: { CORVO_SERVER: server.url, CORVO_API_KEY: "the-admin-password", ...secrets, ...env },
    });
  const apply = (text: string, flags = "", around: Surroundings = {}) =>
    corvo(`apply corvo.yaml ${flags}`, { ...around, files: { "corvo.yaml": text } });
  const must = async (line: string) => {
    const { code, out, err } = await corvo(line);
    if (code !== 0) throw new Error(`corvo ${line}: ${err}`);
    return out.trim();
  };
  const exported = async (flags = "") => yaml.parse(await must(`export-config ${flags}`));
  return { server, corvo, apply, must, exported };
}

const everything = `
queues:
  - name: mail
    max_concurrency: 20
    rate_limit: 100
    rate_window_ms: 1000
    max_depth: 5000
    max_group_depth: 50
    ageing_ms: 60000
    text_index: true
    retention: {completed_ms: 0, dead_ms: 2592000000, max_bytes: 1000000000}
limits:
  - {name: crm, queues: [crm.sync, crm.bulk], concurrency: 5, rate: 10, period_ms: 60000, burst: 2, breaker: true, breaker_failures: 9}
  - {name: thumbs, patterns: ["thumbs.*"], rate: 3, breaker: true}
schedules:
  - name: nightly
    cron: 30 2 * * *
    timezone: Europe/Madrid
    overlap: skip
    catch_up: none
    jitter: 30s
    description: The report
    job:
      queue: crm.sync
      payload: {id: 9007199254740993, factor: 1.0, text: "<é>", none: null, empty: {}}
      max_retries: 0
      priority: high
      tags: {team: crm, account: 9007199254740995}
      flow: {limits: [{name: crm, key: acme}]}
  - {name: tick, cron: "CRON_TZ=Asia/Tokyo 0 * * * *", job: {queue: ticks}}
budgets:
  - {scope: queue, target: agents, daily_usd: 2.50, per_job_usd: 0, on_exceed: reject}
  - {scope: tag, target: "team:crm", daily_usd: 1}
  - {scope: global, daily_usd: 100}
webhooks:
  - {url: "https://ops.example.com/corvo", events: [dead, completed], queues: [mail], retry_limit: 3, secret_env: HOOK_SECRET}
  - {url_env: SLACK_URL}
roles:
  - {name: support, permissions: [{resource: jobs, actions: [read, cancel]}]}
`;

test("a file applies once, and its export gives an empty server the same settings", async () => {
  const [first, second] = [await start(), await start()];
  const preview = await first.apply(everything, "--dry-run");
  expect([preview.code, preview.err.match(/No queue "mail"/g)?.length]).toEqual([10, 1]);
  expect(preview.err).toContain('No queue "crm.bulk" or "crm.sync" existed');
  expect((await first.exported()).limits).toEqual([]);
  const applied = await first.apply(everything);
  expect(applied).toMatchObject({ code: 0, out: expect.stringContaining("Made 11 changes") });
  expect(applied.out).not.toMatch(/very-private|first-secret/);
  const unchanged = { code: 0, out: "No changes: namespace default matches corvo.yaml\n" };
  expect(await first.apply(everything, "--prune --dry-run")).toMatchObject(unchanged);

  const text = await first.must("export-config");
  expect(text).toMatch(/id: 9007199254740993\n +factor: 1\.0\n/);
  expect(text).toContain("account: 9007199254740995");
  expect(text).not.toContain("very-private");
  const env = {
    WEBHOOK_URL_OPS_EXAMPLE_COM: "https://ops.example.com/corvo",
    WEBHOOK_SECRET_OPS_EXAMPLE_COM: secrets.HOOK_SECRET,
    WEBHOOK_URL_HOOKS_EXAMPLE_COM: secrets.SLACK_URL,
  };
  expect(await first.apply(text, "--prune", { env })).toMatchObject(unchanged);
  expect(await second.apply(text, "", { env })).toMatchObject({ code: 0 });
  expect(await second.must("export-config")).toBe(text);
  expect(await second.apply(everything, "--prune")).toMatchObject(unchanged);

  const isValid = new Ajv().compile(JSON.parse(await first.must("export-config --schema")));
  expect([isValid(yaml.parse(text)), isValid({ limits: [{ name: "a", concurency: 1 }] })]).toEqual([true, false]);
});

test("a field that is left out returns to its default", async () => {
  const { apply, exported } = await start();
  await apply(everything);
  const least = {
    queues: [{ name: "mail", retention: { dead_ms: 2592000000 } }],
    limits: [{ name: "crm", queues: ["crm.sync"], concurrency: 1 }],
    schedules: [{ name: "nightly", cron: "@daily", job: { queue: "reports" } }],
    budgets: [{ scope: "queue", target: "agents", per_job_usd: 1 }],
    webhooks: [{ url: "https://ops.example.com/corvo" }],
    roles: [],
  };
  expect(await apply(JSON.stringify(least), "--prune")).toMatchObject({ code: 0 });
  expect(await exported("--webhook-urls")).toEqual(least);
});

test("an export gives each webhook its own variables, also if they have the same host", async () => {
  const { apply, corvo } = await start();
  const hooks = ["b", "a"].map((path) => ({ url: `https://example.com/${path}`, secret_env: "HOOK_SECRET" }));
  await apply(JSON.stringify({ webhooks: hooks }));
  const { out, err } = await corvo("export-config");
  expect(yaml.parse(out).webhooks).toEqual([
    { url_env: "WEBHOOK_URL_EXAMPLE_COM", secret_env: "WEBHOOK_SECRET_EXAMPLE_COM" },
    { url_env: "WEBHOOK_URL_EXAMPLE_COM_2", secret_env: "WEBHOOK_SECRET_EXAMPLE_COM_2" },
  ]);
  expect(err).toContain("--webhook-urls");
});

test("values that are spelled in another way, or equal their default, are no difference", async () => {
  const { apply } = await start();
  const spelled = `
queues: [{name: a, max_concurrency: 0, text_index: false, retention: {max_bytes: 0}}, {name: b}]
limits: [{name: l, queues: [z, a, z], rate: 5, period_ms: 1000, patterns: []}]
schedules:
  - {name: s, cron: "@every 5m", timezone: UTC, overlap: allow, paused: false, job: &job {queue: a, priority: normal, payload: {}}}
  - {name: t, cron: "@hourly", job: {<<: *job, payload: null, retry_base_delay: 90s, chain: {steps: [{queue: a}, {queue: b, payload: {n: 1.50}}]}}}
budgets: [{scope: global, target: "*", daily_usd: 1, on_exceed: hold}, {scope: tag, target: "a=b", daily_usd: 1}]
webhooks: [{id: ops, url: "https://example.com", events: ["*"], retry_limit: 20, enabled: true}]
`;
  expect(await apply(spelled)).toMatchObject({ code: 0 });
  expect((await apply(spelled, "--prune --dry-run")).out).toMatch(/^No changes/);
});

test("pruning spares other sections, other namespaces, jobs, declared schedules and pauses", async () => {
  const { server, apply, must, exported } = await start();
  await apply(everything);
  await must("namespace create acme");
  expect(await apply(everything.replace(/^roles:.*/ms, ""), "-n acme")).toMatchObject({ code: 0 });
  const ofAcme = await exported("-n acme");
  const job = await must("enqueue mail -o name");
  await must("queue pause mail");
  await must("schedule pause tick");
  const declared = await fetch(`${server.url}/api/v1/schedule-sets/app`, {
    method: "PUT",
    headers: { "X-API-Key": "the-admin-password", "Content-Type": "application/json" },
    body: JSON.stringify({ schedules: [{ name: "coded", cron: "@daily", job: { queue: "q" } }] }),
  });
  expect(declared.status).toBe(200);

  const file = 'queues: []\nbudgets: []\nwebhooks: []\nschedules: [{name: tick, cron: "@daily", job: {queue: ticks}}]';
  expect((await apply(file)).err).toContain("the server has 7 settings that the file lacks");
  expect(await apply(file, "--prune --yes")).toMatchObject({ code: 0 });
  expect(await exported()).toMatchObject({ queues: [], budgets: [], webhooks: [], limits: [{}, {}], roles: [{}] });
  expect(await exported("-n acme")).toEqual(ofAcme);
  expect(JSON.parse(await must(`inspect ${job} -o json`)).state).toBe("pending");
  expect(JSON.parse(await must("queues -o json"))).toContainEqual(
    expect.objectContaining({ name: "mail", paused: true }),
  );
  expect(JSON.parse(await must("schedule show tick -o json"))).toMatchObject({ paused: true, cron: "@daily" });
  expect(await must("schedule list -o name")).toContain("coded");
  expect((await apply("schedules: [{name: coded, cron: '@hourly', job: {queue: q}}]")).err).toContain(
    "corvo.yaml:1: schedule coded: a file cannot change it, because workers declare it in the set app",
  );
});

test("a retention that deletes jobs needs --yes, also if it is only left out", async () => {
  const { apply, exported } = await start();
  await apply("queues: [{name: mail, retention: {completed_ms: 0, dead_ms: 2592000000}}]");
  const shorter = "queues: [{name: mail, max_depth: 9, retention: {completed_ms: 0}}]";
  expect(await apply(shorter)).toMatchObject({ code: 2, err: expect.stringContaining("dead jobs older than 7d") });
  expect((await apply("queues: []", "--prune")).err).toContain("dead jobs older than 7d");
  expect((await exported()).queues[0]).not.toHaveProperty("max_depth");
  expect((await apply(shorter, "--yes")).code).toBe(0);
  expect((await exported()).queues).toEqual([{ name: "mail", max_depth: 9, retention: { completed_ms: 0 } }]);
});

test("a webhook gets a new secret when its variable changes", async () => {
  const { apply } = await start();
  const file = "webhooks: [{url_env: SLACK_URL, secret_env: HOOK_SECRET}]";
  const rotated = { env: { HOOK_SECRET: "second-secret" } };
  await apply(file);
  expect((await apply(file, "", rotated)).out).toContain('~ webhook $SLACK_URL\n    secret_env: "(another secret)" ->');
  expect((await apply(file, "--dry-run", rotated)).code).toBe(0);
  expect((await apply(file, "--dry-run")).code).toBe(10);
});

test.each([
  [
    "limits:\n  - name: a\n    concurency: 1",
    'corvo.yaml:5: limits has no field "concurency": did you mean "concurrency"?',
  ],
  ["limits:\n  - {name: a, queues: [q], rate: ten}", "corvo.yaml:4: limits.rate: Invalid input: expected number"],
  ["limits:", "corvo.yaml:3: limits: Invalid input: expected array, received null"],
  ["limits: [", "corvo.yaml:3: "],
  ["schedules:\n  - cron: */5 * * * *", "corvo.yaml:4: a value that starts with * or @ needs quotes"],
  ["schedules:\n  - cron: @daily", "corvo.yaml:4: a value that starts with * or @ needs quotes"],
  ["---\nlimits: []", "corvo.yaml:3: the file has a second YAML document"],
  ["  - {name: b, max_depth: -1}", "corvo.yaml:3: queues.max_depth: Too small"],
  ["queues: []", "corvo.yaml:3: Map keys must be unique"],
  ["limits: [*nowhere]", "nowhere"],
  ["  - {name: first}", "corvo.yaml:3: settings of queue first is also at corvo.yaml:2"],
  ["  - {name: 'acme::mail', max_depth: 1}", "Choose the namespace with --namespace"],
  ["  - {name: 'thumbs.*', max_depth: 1}", "corvo.yaml:3: settings of queue thumbs.*: "],
  ["  - {name: 'a,b', max_depth: 1}", "a comma does not separate names here"],
  ["limits: [{name: l, queues: [a, 'b, c'], rate: 1}]", 'limit l: There is no queue named "b, c"'],
  ["  - {name: b, rate_limit: 5}", "rate and window_ms must be positive"],
  ["schedules: [{name: s, cron: '61 * * * *', job: {queue: q}}]", "corvo.yaml:3: schedule s: "],
  ["webhooks: [{url: 'https://example.com', secret_env: UNSET}]", "the environment variable UNSET is not set"],
  ["webhooks: [{url: 'https://example.com', secret: plain}]", 'has no field "secret"'],
  ["roles: [{name: r, permissions: [{resource: jobs, action: [read]}]}]", "corvo.yaml:3: role r: "],
])("a file with %j changes nothing", async (mistake, error) => {
  const { apply, exported } = await start();
  const { code, err } = await apply(`queues:\n  - {name: first, max_depth: 1}\n${mistake}`);
  expect(err).toContain(error);
  expect([code > 0, (await exported()).queues]).toEqual([true, []]);
});

test("a run that fails halfway says how far it came, and the next one does the rest", async () => {
  const { apply, must } = await start();
  await apply("limits: [{name: old, queues: [q], concurrency: 1}]");
  const file = "queues: [{name: q, max_depth: 9}]\nlimits: []";
  let job = "";
  const whileAsked = async () => (job = await must("enqueue q --use old -o name"));
  const { code, err } = await apply(file, "--prune", { tty: true, typed: "y", whileAsked, env: { NO_COLOR: "1" } });
  expect([code, err]).toEqual([5, expect.stringContaining("The first 1 of 2 changes have been made.")]);
  await must(`cancel ${job}`);
  expect((await apply(file, "--prune")).out).toBe("- limit old\nMade 1 change in namespace default\n");
});

test("a key for CI applies and prunes everything, but cannot delete a queue", async () => {
  const { corvo, apply, must } = await start();
  const all = ["limits", "schedules", "budgets", "webhooks"].map((resource) => `--allow '${resource}:*'`).join(" ");
  await must(`role set deploy --allow queues:read+configure+retain ${all}`);
  const env = { CORVO_API_KEY: await must("key create ci --role deploy") };
  expect(await apply(everything.replace(/^roles:.*/ms, ""), "", { env })).toMatchObject({ code: 0 });
  const nothing = "{queues: [], limits: [], schedules: [], budgets: [], webhooks: []}";
  expect(await apply(nothing, "--prune --yes", { env })).toMatchObject({ code: 0 });
  expect((await corvo("queue delete mail --yes", { env })).code).toBe(4);
  const { out, err } = await corvo("export-config", { env });
  expect([out.includes("roles"), err]).toEqual([false, expect.stringContaining("the section roles is left out")]);
});

test("a key that cannot read payloads neither exports nor saves a schedule without its payload", async () => {
  const { corvo, apply, must, exported } = await start();
  await must(`schedule set nightly @daily reports '{"text": "classified"}'`);
  const env = { CORVO_API_KEY: await must("key create ada --role on-call") };
  const { out, err } = await corvo("export-config", { env });
  expect([out.includes("nightly"), err]).toEqual([false, expect.stringContaining("the section schedules is left out")]);
  expect((await apply("schedules: [{name: nightly, cron: '@hourly', job: {queue: reports}}]", "", { env })).code).toBe(
    4,
  );
  expect((await corvo("schedule set nightly @hourly reports", { env })).code).toBe(4);
  expect((await exported()).schedules).toMatchObject([{ cron: "@daily", job: { payload: { text: "classified" } } }]);
});

test("a role keeps hiding data when it is edited, until a file leaves that out", async () => {
  const { apply, must, exported } = await start();
  await must("role set support --allow jobs:read --hide-data true");
  await must("role set support --allow jobs:read+retry");
  expect((await exported()).roles).toMatchObject([{ name: "support", hide_data: true }]);
  await apply("roles: [{name: support, permissions: [{resource: jobs, actions: [read]}]}]");
  expect((await exported()).roles[0]).not.toHaveProperty("hide_data");
});
