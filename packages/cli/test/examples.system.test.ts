// Runs the examples of every command's help against a real server. The examples name objects that do not exist, such as
// a job's ID, so each run first creates such an object and substitutes its name.
import { beforeAll, expect, test } from "vitest";
import { parseDocument } from "yaml";
import { serve, type TestServer } from "../../../server/test/harness.js";
import { commands } from "../src/commands/index.js";
import { declaredCommands } from "../src/commands/rpc-command.js";
import { leaves } from "../src/core/command.js";
import { exitCodes } from "../src/core/failure.js";
import { type Outcome, runCli, shellWords, wellMachine } from "./support/run-cli.js";

const adminKey = "the-admin-password";
const nowhere = "http://127.0.0.1:1";
/** These examples work on files, databases or programs, and have tests of their own. */
const offline =
  /^corvo (apply|run|mcp|verify|backup list|completion|context|login|logout|import|outbox|restore|undelete|cluster recover)\b/;
/** These examples need other nodes or a worker, or take long. They only have to get as far as their first request. */
const unreachable = /^corvo (cluster (add|remove|transfer|drain|undrain)|debug profile|seed|enqueue .*wait)/;

let server: TestServer;
beforeAll(async () => {
  server = await serve({ "admin-password": adminKey, "strict-requests": "true", "webhook-allow-private": "true" });
  await createQueue();
  // A command warns if its queue does not exist.
  for (const queue of [
    "emails.send",
    "emails.slow",
    "orders.fulfil",
    "translate",
    "agents.research",
    "crm.sync",
    "summarize",
  ])
    await create(`enqueue ${queue}`);
  await create("enqueue orders --unique-key 1042");
  for (const name of ["tenant", "tokens"]) await create(`limit set ${name} --queues summarize --concurrency 5`);
  for (const name of ["mail", "crm"]) await create(`limit set ${name} --queues crm.sync --breaker`);
});

const corvo = (words: readonly string[], stdin = ""): Promise<Outcome> =>
  runCli(words, {
    ...wellMachine,
    nowMs: Date.now,
    stdin,
    env: { CORVO_SERVER: server.url, CORVO_API_KEY: adminKey },
    files: { "mail.json": "{}", "trace.txt": "at x" },
  });

/** Runs a command that prepares an example, and returns what it prints with `-o name`. */
async function create(line: string): Promise<string> {
  const { code, out, err } = await corvo([...shellWords(line), "-o", "name"]);
  if (code !== 0) throw new Error(`corvo ${line}: ${err}`);
  return out.trim();
}

let counter = 0;
const unique = (name: string): string => `${name}-${++counter}`;

/** Creates an agent job, runs some iterations of it, and then brings it into a state. */
async function createJob(state: string, iterations: number): Promise<{ id: string; fence: string; holdId?: string }> {
  const queue = unique("q");
  const id = await create(`enqueue ${queue} --agent-max-iterations 9`);
  const fetch = async () => /"fence":(\d+)/.exec((await corvo(["job", "fetch", queue, "-o", "json"])).out)![1];
  for (let i = 0; i < iterations; i++) await create(`job ack ${id} --agent-status continue --fence ${await fetch()}`);
  const fence = state === "pending" ? "0" : await fetch();
  const finish = { held: `hold ${id}`, completed: `job ack ${id}`, dead: `job fail ${id} timeout --final` }[state];
  if (finish) await create(finish);
  const holdId = state === "held" ? JSON.parse((await corvo(["inspect", id])).out).holds[0].id : undefined;
  return { id, fence, holdId };
}

async function createQueue(): Promise<string> {
  const queue = unique("emails");
  await create(`enqueue ${queue}`);
  await create(`job fail ${await create(`job fetch ${queue}`)} timeout --final`);
  await create(`enqueue ${queue}`);
  return queue;
}

async function createWorker(id = unique("worker")): Promise<string> {
  await create(`job fetch ${await createQueue()} --worker ${id}`);
  return id;
}

async function createKey(name = unique("key")): Promise<string> {
  await create(`key create ${name}`);
  return name;
}

/** For each name in the examples, a function that creates such an object and returns its real name. */
const fixtures: Record<string, () => Promise<string>> = {
  "emails.send": createQueue,
  "emails.test": createQueue,
  job_18a3f7c2e41b9a000000000c77: () => create(`enqueue ${unique("q")}`),
  batch_18a3f7c2e41b9a000000000c41: () => create("batch create"),
  chn_18a3f7c2e41b9a000000000c42: () => create("enqueue a --chain b").then(() => create("chain list --limit 1")),
  bulk_m3w_1: async () => create(`bulk hold --queue ${await createQueue()} --state pending --detach`),
  "v2:0123456789abcdef": async () => create(`error list --queue ${await createQueue()}`),
  apol_18a3f7c2e41b9a000000000c41: () => create("approval-policy set policy --queue unused"),
  wh_18a3f7c2e41b9a000000000c41: () => create(`webhook set ${nowhere} --queue unused`),
  nightly: () => create(`schedule set ${unique("nightly")} @daily reports.build`),
  reports: () => create(`schedule declare reports '{"schedules": []}'`),
  tenant: () => create(`limit set ${unique("tenant")} --queues summarize --concurrency 5`),
  "w-1": createWorker,
  "mail-worker": createKey,
  ["0".repeat(64)]: createKey,
  pauser: () => create(`role set ${unique("pauser")} --allow queues:pause`),
  acme: () => create(`namespace create ${unique("acme")}`),
  globex: async () => unique("globex"),
  "http://10.0.0.1:8080": async () => server.url,
};
const exampleJob = "job_18a3f7c2e41b9a000000000c41";

/**
 * Runs an example, which can be a pipeline. If it needs a job, it gets an active one first, and then jobs in other
 * states for as long as the server rejects the state.
 */
async function runExample(example: string, moreFlags: readonly string[] = []): Promise<Outcome> {
  const states = /^corvo (wait|logs) /.test(example)
    ? ["completed"]
    : ["active", "held", "dead", "pending", "completed"];
  const iterations = /^corvo job (replay|iterations) /.test(example) ? 2 : 0;
  let outcome!: Outcome;
  for (const state of states) {
    const job =
      example.includes(exampleJob) || example.endsWith("ids.txt") ? await createJob(state, iterations) : undefined;
    let stdin = job?.id ?? "";
    const line = example
      .replace(" < ids.txt", "")
      .replace("--fence 7", `--fence ${job?.fence}`)
      .replace(/(?<=--hold-id )\w+/, (id) => job?.holdId ?? id);
    for (const part of line.split(" | ")) {
      const [program, ...words] = shellWords(part);
      if (program === "echo") stdin = words[0];
      if (program !== "corvo") continue;
      for (const [i, word] of words.entries())
        words[i] =
          word === exampleJob ? job!.id : ((await fixtures[word]?.()) ?? word.replace(/^https:\/\/[^/]+/, nowhere));
      if (words[1] === "tail") words.push("--after", "0", "--limit", "1");
      outcome = await corvo([...words, ...moreFlags], stdin);
      if (outcome.code !== exitCodes.ok) break;
      stdin = outcome.out;
    }
    if (job === undefined || outcome.code !== exitCodes.wrongState) break;
  }
  return outcome;
}

/** A new command in a proto may name a kind of object that has no fixture yet. The server then finds nothing. */
function lacksFixture(example: string, { code }: Outcome): boolean {
  const isDeclared = declaredCommands.some(({ path }) => `${example} `.startsWith(`corvo ${path.join(" ")} `));
  const hasFixture = shellWords(example).some((word) => word in fixtures || word === exampleJob || word === "ids.txt");
  return code === exitCodes.notFound && isDeclared && !hasFixture;
}

const runnable = leaves(commands)
  .map(({ path, spec }) => ({
    name: path.join(" "),
    examples: spec.raw ? [] : spec.examples.filter((one) => !offline.test(one)),
  }))
  .filter(({ examples }) => examples.length > 0);

test.each(runnable)("the examples of $name succeed, and the first supports JSON and YAML", async ({ examples }) => {
  for (const example of examples) {
    const isUnreachable = unreachable.test(example);
    const outcome = await runExample(example, isUnreachable ? ["--server", nowhere] : []);
    if (lacksFixture(example, outcome)) return;
    expect(outcome.code, `${example}\n${outcome.err}`).toBe(isUnreachable ? exitCodes.unreachable : exitCodes.ok);
    expect(outcome.err, example).not.toContain("warning:");
  }
  if (unreachable.test(examples[0])) return;
  for (const format of ["json", "ndjson", "yaml"]) {
    const { code, out, err } = await runExample(examples[0].split(" | ")[0], ["-o", format]);
    // An empty list has no line.
    const isValid = out === "" ? format === "ndjson" : hasFormat(format, out);
    expect([code, isValid], `-o ${format}\n${err}${out.slice(0, 200)}`).toEqual([exitCodes.ok, true]);
  }
});

const isObject = (value: unknown): boolean => typeof value === "object" && value !== null;

function isJson(text: string): boolean {
  try {
    return isObject(JSON.parse(text));
  } catch {
    return false;
  }
}

/** A table read as YAML is one long string. */
function isYaml(text: string): boolean {
  const document = parseDocument(text);
  return document.errors.length === 0 && isObject(document.toJS());
}

/** Commands that follow events print one JSON object per line, even with -o json. */
function hasFormat(format: string, whole: string): boolean {
  if (format === "yaml") return isYaml(whole);
  return whole.trim().split("\n").every(isJson) || (format === "json" && isJson(whole));
}
