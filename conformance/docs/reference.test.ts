// Generates the reference pages whose facts are in the server and the command line, and checks that the committed pages
// are up to date. The API reference is generated from the protos by `npm run generate`.

import { readFileSync } from "node:fs";
import * as rules from "@corvo/gen/corvo/field-rules.js";
import { expect, test } from "vitest";
import { freePort } from "../../packages/bench/src/free-port.js";
import { commands, headings } from "../../packages/cli/src/commands/index.js";
import { type AnyCommand, isGroup, leaves, taughtName } from "../../packages/cli/src/core/command.js";
import { helpTopics } from "../../packages/cli/src/help-topics.js";
import { runCli } from "../../packages/cli/test/support/run-cli.js";
import { shareOf } from "../../packages/engine/src/core/quotas.js";
import { textBytesMax } from "../../packages/engine/src/core/tables/arena.js";
import { limits } from "../../packages/protocol/src/limits.js";
import { reasons } from "../../packages/protocol/src/reasons.js";
import { environmentName } from "../../server/src/config/flag.js";
import { serverFlags } from "../../server/src/config/flags.js";
import { serveInRealTime } from "../../server/test/harness.js";
import { code, generatedPage, prose, sentence, table } from "../../tools/markdown.js";
import { sdkModules } from "../../tools/sdk-modules.js";
import { compareOrWrite } from "../status/compare.js";
import { root } from "./pages.js";

function checkPage(name: string, source: string, paragraphs: readonly string[]): void {
  const command = "UPDATE_STATUS=1 npx vitest run conformance/docs/reference";
  compareOrWrite(`docs/reference/${name}.md`, generatedPage(source, command, paragraphs));
}

/** Returns the doc comment of each property of the object literals in a source file. */
function docComments(path: string): Map<string, string> {
  const matches = readFileSync(root + path, "utf8").matchAll(/^ {2}\/\*\*((?:(?!\*\/)[\s\S])*)\*\/\n {2}(\w+)[:,]/gm);
  return new Map([...matches].map(([, comment, name]) => [name, comment.replaceAll(/\n +\*/g, "").trim()]));
}

const fenced = (language: string, text: string): string => `\`\`\`${language}\n${text.trimEnd()}\n\`\`\``;

test("the command line's reference is up to date", async () => {
  const commandSections = (command: AnyCommand): string[] =>
    leaves([command]).flatMap(({ path, spec }) => [
      `${isGroup(command) ? "####" : "###"} corvo ${taughtName({ path, spec })}`,
      prose(sentence(spec.summary)),
      fenced("text", `corvo ${taughtName({ path, spec })} ${spec.usage ?? spec.args ?? ""}`),
      spec.flags?.length
        ? table(
            ["Flag", "Description"],
            spec.flags.map(({ flags, description }) => [code(flags), sentence(description)]),
          )
        : "",
      ...(spec.notes ?? []).map((note) => (/\n {2}/.test(note) ? fenced("text", note) : prose(note))),
      fenced("sh skip", spec.examples.join("\n")),
    ]);
  const sections = (command: AnyCommand): string[] => [
    ...(isGroup(command) ? [`### corvo ${command.name}`, prose(sentence(command.summary))] : []),
    ...commandSections(command),
  ];
  checkPage("cli", "packages/cli/src", [
    "# Command line",
    "The `corvo` command runs the server, and lets you work with jobs and queues from a terminal or a script. " +
      "Run `corvo COMMAND --help` to see the same information there. The flags of `corvo server` are listed under [Server configuration](configuration.md).",
    "## Overview",
    fenced("text", (await runCli(["--help"])).out),
    "Most commands are a noun and a verb, such as `corvo queue pause`. The most common ones have a short name, such as `corvo retry`, and also work after their noun. " +
      "To authenticate, pass `--api-key`, set `CORVO_API_KEY` or run `corvo login`. Most commands that change data accept `--dry-run`. Durations need a unit, for example `500ms`, `30s`, `5m` or `2h`.",
    ...headings.flatMap((heading) => [
      `## ${heading}`,
      ...commands.filter((one) => one.heading === heading).flatMap(sections),
    ]),
    "## Help topics",
    ...Object.entries(helpTopics).flatMap(([topic, text]) => [`### corvo help ${topic}`, fenced("text", text)]),
  ]);
});

test("the reference of the server's configuration is up to date", () => {
  const rows = serverFlags
    .filter(({ ignored, hidden }) => ignored === undefined && !hidden)
    .map((flag) => [
      `${code(`--${flag.name}`)} ${code(environmentName(flag))}`,
      flag.default === "" ? "none" : code(flag.default),
      sentence(flag.description),
    ]);
  checkPage("configuration", "server/src/config/flags.ts", [
    "# Server configuration",
    "You can give each setting of `corvo server` as a flag, as an environment variable, or as a key in a YAML file in UTF-8 that you pass with `--config`. " +
      "A flag overrides the variable, and the variable overrides the file. These three examples set the same data directory:",
    fenced(
      "sh skip",
      "corvo server --data-dir /var/lib/corvo\nCORVO_DATA_DIR=/var/lib/corvo corvo server\n" +
        "echo 'data-dir: /var/lib/corvo' > corvo.yaml && corvo server --config corvo.yaml",
    ),
    "Write durations like `500ms`, `30s`, `2h` or `7d`, and sizes like `64MiB` or `2GiB`. To turn a switch off, write `--flag=false`. To use a default, leave the setting out: the server rejects empty values for most settings, so that an unset variable cannot turn off a password or TLS. " +
      "[Run one server in production](../operations/production.md) says which settings most installations should change.",
    table(["Flag and variable", "Default", "Description"], rows),
  ]);
});

test("the reference of metrics is up to date", async () => {
  const { rest } = await serveInRealTime({ "raft-shards": "2", "raft-bind": `127.0.0.1:${await freePort(2)}` });
  await rest.add("mail");
  await rest.post(`ack/${(await rest.take("mail")).job_id}`, {});
  const series = (await rest.get("/metrics")).text.matchAll(/^# HELP (\S+) (.*)\n# TYPE \S+ (\w+)/gm);
  const rows = [...series].map(([, name, help, type]) => [code(name), type, help]);
  checkPage("metrics", "the HELP lines of /metrics", [
    "# Metrics",
    "Every node serves these metrics at `/metrics`, in the text format of Prometheus. " +
      "[Monitoring and alerts](../operations/monitoring.md) explains how to collect them, and which ones to watch.",
    table(["Metric", "Type", "Description"], rows.filter(([name]) => !name.includes("codeq")).sort()),
  ]);
});

test("the reference of errors is up to date, and explains every reason", () => {
  const comments = docComments("packages/protocol/src/reasons.ts");
  expect(Object.keys(reasons).filter((reason) => !comments.has(reason))).toEqual([]);
  const rows = Object.entries(reasons).map(([reason, response]) => [
    code(reason),
    `${response.status}, ${code(response.code)}`,
    comments.get(reason)!,
  ]);
  checkPage("errors", "packages/protocol/src/reasons.ts", [
    "# Errors",
    "Every error has a message for people and a reason for programs. The reason is the same in REST, Connect and gRPC, and the SDKs expose it on their errors. " +
      "Match on the reason, because messages can change. For the format of an error response, see [Calling the API](calling-the-api.md#errors).",
    "`Ack` and `Fail` report `NOT_FOUND` and `WRONG_STATE` with the RPC code `invalid_argument`, because older clients depend on that.",
    table(["Reason", "HTTP status and RPC code", "What it means and what to do"], rows.sort()),
  ]);
});

const units: [pattern: RegExp, multiples: Record<string, number>][] = [
  [/Bytes/, { GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10, bytes: 1 }],
  [/Ms(?![a-z])/, { d: 86_400_000, h: 3_600_000, min: 60_000, s: 1000, ms: 1 }],
  [/./, { "": 1 }],
];

/** Limits that users can run into, but that only the protos state. As in `limits`, the name determines the unit. */
const fieldLimits: [name: string, value: number, description: string][] = [
  ["parentIdBytes", rules.EnqueueRequestRules.parentId.maxLength, "The maximum length of a job's parent ID."],
  [
    "descriptionBytes",
    rules.PutScheduleRequestRules.description.maxLength,
    "The maximum length of a schedule's description.",
  ],
  ["slots", rules.WorkerFactsRules.slots.max, "The highest concurrency that a worker can report."],
  [
    "versionBytes",
    rules.WorkerFactsRules.version.maxLength,
    "The maximum length of the version that a worker reports.",
  ],
  [
    "queuesBytes",
    rules.WorkerFactsRules.queues.maxBytes,
    "The maximum total length of the queue names that a worker reports in a heartbeat.",
  ],
  ["webhookIdBytes", rules.SetWebhookRequestRules.id.maxLength, "The maximum length of a webhook ID."],
  ["secretBytes", rules.SetWebhookRequestRules.secret.maxLength, "The maximum length of a webhook's secret."],
  [
    "events",
    rules.SetWebhookRequestRules.events.maxItems,
    "The maximum number of event types that a webhook can subscribe to.",
  ],
  [
    "queues",
    rules.SetWebhookRequestRules.queues.maxItems,
    "The maximum number of queues that a webhook can be limited to.",
  ],
  [
    "eventIds",
    rules.RedeliverWebhookRequestRules.eventIds.maxItems,
    "The maximum number of webhook deliveries that you can retry by ID in one request.",
  ],
];

type Limit = readonly [name: string, value: number, description: string];

/** The limits that the engine derives, each under the name of the limit that it follows on the page. */
const engineLimits: Record<string, Limit[]> = {
  queuesMax: [["queues", shareOf(limits.queuesMax), "The maximum number of queues in each other namespace."]],
  schedulesMax: [
    ["schedules", shareOf(limits.schedulesMax), "The maximum number of schedules in each other namespace."],
  ],
  payloadBytesMax: [
    [
      "textBytes",
      textBytesMax,
      "The most memory that one shard can use for the options and small payloads of unfinished jobs, even with a higher `--max-memory`. Beyond it, new jobs are rejected.",
    ],
  ],
};

const withEngineLimits = (limit: Limit): Limit[] => [limit, ...(engineLimits[limit[0]] ?? [])];

test("the reference of limits is up to date, and explains every limit", () => {
  const comments = docComments("packages/protocol/src/limits.ts");
  expect(Object.keys(limits).filter((name) => !comments.has(name))).toEqual([]);
  const named = Object.entries(limits).map(([name, value]) => [name, value, comments.get(name)!] as const);
  const rows = [...named.flatMap(withEngineLimits), ...fieldLimits].map(([name, value, description]) => {
    const [, multiples] = units.find(([pattern]) => pattern.test(name))!;
    const [unit, size] = Object.entries(multiples).find(([, size]) => value % size === 0)!;
    return [description, `${(value / size).toLocaleString("en-US")} ${unit}`];
  });
  checkPage("limits", "packages/protocol/src/limits.ts", [
    "# Limits",
    "Corvo limits the size of requests and stored values, so that one client cannot exhaust the server's memory or delay other clients. " +
      "A request that exceeds a limit is rejected with an error that names the field, unless the table says otherwise. " +
      "Limits that you can change are listed under [Server configuration](configuration.md). " +
      "The API reference gives the limits of all other request fields.",
    table(["Limit", "Value"], rows),
  ]);
});

test.each(Object.entries(sdkModules))("the list of the %s SDK's modules is up to date", (language, modules) => {
  checkPage(`sdk/${language.toLowerCase()}`, "tools/sdk-modules.ts", [
    `# ${language} SDK reference`,
    "Choose a module to see its functions, types, options and defaults. On the documentation site, each link opens a " +
      "reference that is generated from the docstrings. In the repository, it opens the source.",
    table(
      ["Import", "Purpose"],
      modules.map(({ name, source, purpose }) => [`[${code(name)}](../../../${source})`, purpose]),
    ),
  ]);
});
