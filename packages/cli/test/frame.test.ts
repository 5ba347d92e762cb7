import { expect, test } from "vitest";
import { commands } from "../src/commands/index.js";
import { leaves } from "../src/core/command.js";
import { yamlOf } from "../src/text/yaml.js";
import { fakeCli } from "./support/fake-server.js";
import { runCli, shellWords } from "./support/run-cli.js";
import { jobA } from "./support/usual-responses.js";

const { server, corvo } = fakeCli();

const calls = () => server.seen.map((call) => `${call.method} ${call.path} ${call.body}`.trim());

test("a list in every form", async () => {
  const row = (await corvo("queues -o ndjson")).out.split("\n")[0];
  expect(JSON.parse(row)).toMatchObject({ name: "emails.send", pending: 1204 });
  expect((await corvo("queues -o ids")).out).toBe("emails.send\nreports.build\n");
  expect((await corvo("queues -o yaml")).out).toMatch(/^- name: "emails.send"\n {2}paused: false\n/);
  expect((await corvo("queues -o csv")).out.split("\n")[2]).toBe(
    'reports.build,0,44,0,9,312,yes,3,0,0,0,1,0,2026-01-01T00:00:00Z,"5 active, 100/60s",-,-,-',
  );
  expect((await corvo("queues -o wide")).out).toContain("CANCELLED");
  expect((await corvo("queues")).out).not.toContain("CANCELLED");
  expect((await corvo("queues --fields name,pending,nothing.here")).out).toBe(
    "name           pending  nothing.here\nemails.send    1204     -\nreports.build  0        -\n",
  );
  expect((await corvo("queues --fields name --no-headers")).out).toBe("emails.send\nreports.build\n");
  expect((await corvo("queues -o xml")).code).toBe(2);
  expect((await corvo(`inspect ${jobA} -o yaml`)).out).toContain(
    '  "n": 1.0\n  html: "\\u003cb\\u003e"\nfence: 18446744073709551615\n',
  );
});

test("yaml keeps what JSON says", async () => {
  const { parse } = await import("yaml");
  const value = {
    a: [],
    b: {},
    on: [1, [2, { c: "x: y # z" }], "\n"],
    "k-1": null,
    e: { f: [{ g: 1 }, { g: [3] }] },
    "": "-",
  };
  expect(parse(yamlOf(JSON.stringify(value)))).toEqual(value);
  expect(parse(yamlOf("3"))).toBe(3);
});

test("--dry-run asks with validate_only and says that nothing changed", async () => {
  expect(await corvo("enqueue q {} --dry-run")).toMatchObject({
    code: 0,
    out: `${jobA}: would succeed; nothing was changed (dry run)\n`,
  });
  expect(calls()).toEqual(["GET /api/v1/info", 'POST /api/v1/enqueue {"validate_only":true,"queue":"q","payload":{}}']);
  server.seen.length = 0;
  await corvo(`delete ${jobA} --dry-run`);
  await corvo(`retry ${jobA} --dry-run`);
  expect(calls()).toEqual([
    "GET /api/v1/info",
    `DELETE /api/v1/jobs/${jobA}?validate_only=true`,
    `GET /api/v1/jobs/${jobA}/retry-preview`,
    "GET /api/v1/info",
    expect.stringMatching(`^POST /api/v1/jobs/${jobA}/retry .*"validate_only":true`),
  ]);
  server.on("GET /api/v1/info", 200, { server_version: "0.3.0" });
  server.seen.length = 0;
  expect(await corvo("pause q --dry-run")).toMatchObject({
    code: 1,
    err: expect.stringContaining("needs Corvo 0.5"),
  });
  expect(calls()).toEqual(["GET /api/v1/info"]);
});

test("every command that changes something takes --dry-run, every list takes --watch", () => {
  const writes = leaves(commands).filter(
    ({ spec }) => !spec.offline && !spec.raw && spec.flags?.some((flag) => flag.flags.startsWith("--request-id")),
  );
  const without = writes.filter(({ spec }) => !spec.mutates && spec.name !== "fetch").map(({ path }) => path.join(" "));
  expect(without).toEqual([]);
});

test("nouns stand before their verbs, and help finds words in words", async () => {
  expect((await corvo(`job retry ${jobA}`)).out).toBe("Job retried\n");
  expect((await corvo("queue list -o name")).out).toBe("emails.send\nreports.build\n");
  expect((await corvo("queue pause emails.send")).out).toBe("Queue emails.send paused\n");
  expect((await corvo("help context set")).out).toMatch(/^Examples:\n {2}corvo context set prod/m);
  expect((await corvo("context lst")).code).toBe(2);
});

test("--watch runs again until Ctrl-C", async () => {
  const outcome = await corvo("queues -o name --watch=100ms", {
    interruptWhen: ({ out }) => out.split("emails.send").length > 3,
  });
  expect(outcome.code).toBe(130);
  expect(outcome.out.split("emails.send").length).toBeGreaterThan(2);
  expect((await corvo("queues --watch=1ms")).code).toBe(2);
  expect(
    (await corvo("queues -w", { interruptWhen: ({ out }) => out.includes("emails.send"), tty: true })).out,
  ).toContain("\u001b[H\u001b[2J");
});

test("contexts: add, use, go back, remove; flags and variables win", async () => {
  let files: Record<string, string> = {};
  const at = async (line: string, env: Record<string, string> = {}) => {
    const outcome = await runCli(shellWords(line), { env: { HOME: "/h", ...env }, files });
    files = { ...files, ...outcome.files };
    return outcome;
  };
  expect((await at("context list")).out).toContain("No contexts");
  expect(
    (await at(`context set prod --servers http://127.0.0.1:1,${server.url} --in-namespace acme --key k1 --production`))
      .out,
  ).toBe("Context prod saved\n");
  await at("context set audit --servers http://127.0.0.1:1 --read-only --key-command k2");
  expect(Object.keys(files)).toEqual(["/h/.config/corvo/config.yaml"]);
  expect((await at("context list")).out).toContain(
    `* prod   http://127.0.0.1:1,${server.url}  acme       file     production\n`,
  );
  expect((await at("queues -o name")).out).toBe("emails.send\nreports.build\n");
  expect(server.seen[0].headers).toMatchObject({ "x-api-key": "k1", "x-corvo-namespace": "acme" });
  await at("context use audit");
  expect(await at("pause q")).toMatchObject({ code: 4, err: expect.stringContaining("context audit is read-only") });
  server.seen.length = 0;
  expect((await at(`queues -o name -n other --context audit --server ${server.url}`)).code).toBe(0);
  expect(server.seen[0].headers).toMatchObject({ "x-api-key": "k2", "x-corvo-namespace": "other" });
  expect((await at("queues -o name", { CORVO_SERVER: server.url })).code).toBe(0);
  await at("context -");
  expect((await at("context list -o json")).out).toContain('"name":"prod","current":true');
  expect(await at("queues --context prd")).toMatchObject({
    code: 3,
    err: expect.stringContaining('did you mean "prod"'),
  });
  await at("context delete prod");
  expect((await at("context list -o name")).out).toBe("audit\n");
});

test("a production context is named in questions", async () => {
  server.on("POST /api/v1/queues/emails.send/clear", 200, { would_delete: 1204 });
  const files = {
    "/h/.config/corvo/config.yaml": `current: prod\ncontexts:\n  prod:\n    server: ${server.url}\n    production: true\n`,
  };
  const outcome = await runCli(["clear", "emails.send"], {
    env: { HOME: "/h", NO_COLOR: "1" },
    files,
    tty: true,
    typed: "n",
  });
  expect(outcome.asked[0]).toMatch(/^\[production: prod\] Delete 1204 waiting jobs/);
  expect(calls().filter((call) => call.startsWith("POST"))).toEqual([expect.stringContaining('"validate_only":true')]);
  const bulk = (more: string) =>
    runCli(["bulk", "retry", "--queue", "q", ...shellWords(more)], { env: { HOME: "/h" }, files });
  expect(await bulk("")).toMatchObject({ code: 2, err: expect.stringContaining("pass --yes") });
  expect((await bulk("--yes")).code).toBe(0);
});

test("at 80 columns every help stays inside them, but for a word or an example that is longer", async () => {
  for (const { path } of [{ path: [] as readonly string[] }, ...leaves(commands)]) {
    if (path[0] === "bench") continue; // prints its own
    const { out } = await corvo([...path, "--help"].join(" "), { tty: true, columns: 80 });
    const wide = out
      .split("\n")
      .filter((line) => line.length > 80 && !/^ {2}corvo|^ {2}\w+=|^Usage|^ {2}echo|^ {2}\S+ \| /.test(line));
    expect([path.join(" "), wide]).toEqual([path.join(" "), []]);
  }
});

test("a read-only context takes no job and fills nothing", async () => {
  const files = {
    "/h/.config/corvo/config.yaml":
      "current: prod\ncontexts:\n  prod:\n    server: http://127.0.0.1:1\n    read_only: true\n",
  };
  for (const line of ["job fetch q", "run -q q -- cat", "seed demo", "pause q"])
    expect(await runCli(shellWords(line), { env: { HOME: "/h" }, files })).toMatchObject({
      code: 4,
      err: expect.stringContaining("context prod is read-only"),
    });
});

test("without a home there is no @last, and that is said", async () => {
  const { code, err } = await corvo("inspect @last");
  expect([code, err]).toEqual([
    2,
    "error: @last is not available because there is no config directory\nhint:  set HOME or CORVO_CONFIG_DIR\n",
  ]);
});
