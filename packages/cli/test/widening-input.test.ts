// A value that is empty or left out must not make a command apply to more than the user meant.

import { runBench } from "@corvo/bench";
import { serverFlags } from "@corvo/server";
import { beforeAll, expect, test } from "vitest";
import { serve, type TestServer } from "../../../server/test/harness.js";
import { readFlags } from "../src/commands/server.js";
import { fakeCli } from "./support/fake-server.js";
import { runCli, shellWords } from "./support/run-cli.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve();
  await server.rest.post("namespaces", { name: "acme" });
});
const fake = fakeCli();

const run = (line: string, env = {}) => runCli(shellWords(line), { env: { CORVO_SERVER: server.url, ...env } });
const corvo = async (line: string) => expect(await run(line), line).toMatchObject({ code: 0 });

test.each([
  ["key create t --role admin --in-namespace ''", "--in-namespace is empty"],
  ["key create t --queues=", "--queues is empty"],
  ["key create t --expires-at ' '", "--expires-at is empty"],
  ["bulk delete --namespace '' --state pending --yes", "--namespace is empty"],
  ["-n '' bulk delete --state pending --yes", "--namespace is empty"],
  ["bulk delete --where '' --state pending --yes", "--where is empty"],
  ["bulk delete --state pending --yes --note --dry-run", "--note has no value before --dry-run"],
  ["key create t --queues --role=worker", "--queues has no value before --role=worker"],
  ["webhook set https://example.com --event dead --event ''", "--event is empty"],
  ["webhook set https://example.com --secret ''", "--secret is empty"],
  ["webhook redeliver wh_1 ''", "<event> is empty"],
  ["--server '' bench", "--server is empty"],
  ["enqueue pay --unique-key ''", "--unique-key is empty"],
  ["clear '' --yes", "<queue> is empty"],
])("corvo %s is a usage error, and sends nothing", async (line, error) => {
  expect(await fake.corvo(line)).toMatchObject({ code: 2, err: expect.stringContaining(error) });
  expect(fake.server.seen).toEqual([]);
});

test.each(["CORVO_NAMESPACE", "CORVO_CONTEXT", "CORVO_SERVER"])("an empty %s is a usage error", async (name) => {
  expect(await run("queues", { [name]: "" })).toMatchObject({ code: 2, err: expect.stringContaining(name) });
});

test("a server flag does not take the next flag as its value", () => {
  expect(() => readFlags(serverFlags, ["--admin-password", "--bind=:80"])).toThrow("--admin-password needs a value");
});

test("the benchmark rejects empty flags", async () => {
  let printed = "";
  const print = (text: string) => void (printed += text);
  expect(await runBench(["--server", "http://127.0.0.1:1", "--queue="], { stdout: print, stderr: print })).toBe(2);
  expect(printed).toContain("--queue is empty");
});

test.each([
  `--filter '{"queue": "", "state": ["pending"]}'`,
  `--filter '{"queue": "q", "state": []}'`,
  "--where 'queue:* state:pending'",
])("the server rejects the empty condition in %s", async (filter) => {
  const id = await server.rest.add("q");
  expect((await run(`bulk delete ${filter} --yes`)).err).toContain("is empty");
  expect((await server.rest.get(`jobs/${id}`)).status).toBe(200);
});

test("the harmless empty values of Corvo 0.3 are accepted", async () => {
  await corvo("enqueue q {} --priority= --scheduled-at= --tags= --parent-id= --agent-iteration-timeout=");
  await corvo("search --sort= --order= --api-key=");
  await corvo("usage --group-by=");
  await corvo("budget delete global ''");
});

test("webhook set changes only what it names", async () => {
  const webhook = async () => (await server.rest.get("webhooks")).json[0];
  const settings = `--event dead --queue q --retry-limit 7 --secret whsec_${"A".repeat(32)} --disabled`;
  await corvo(`webhook set https://example.com/a --id w ${settings}`);
  const before = await webhook();
  await corvo("webhook set https://example.com/b --id w");
  expect(await webhook()).toEqual({ ...before, url: "https://example.com/b", version: expect.any(String) });
  await corvo("webhook set https://example.com/b --id w --event '*' --all-queues --enabled --remove-secret");
  const { events, enabled, queues = [], has_secret = false } = await webhook();
  expect([events, enabled, queues, has_secret]).toEqual([["*"], true, [], false]);
});

test.each(["-n acme", "-n default", "--all-namespaces"])(
  "budget set %s changes only what it names, in the caller's own budget",
  async (flag) => {
    const set = async (flags: string) => {
      const budget = JSON.parse((await run(`budget set tag a:b ${flag} ${flags} -o json`)).out);
      return [budget.daily_usd, budget.per_job_usd, budget.on_exceed];
    };
    expect(await set("--per-job 1")).toEqual([undefined, 1, "hold"]);
    expect(await set("--daily 5 --on-exceed reject")).toEqual([5, 1, "reject"]);
    expect(await set("--per-job none")).toEqual([5, undefined, "reject"]);
  },
);
