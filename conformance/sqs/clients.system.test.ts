// Amazon's SDKs and the frameworks on top of them work unchanged, with real signatures, on three nodes behind nginx.
// The tests share the cluster and one JVM. Spring and Symfony are the applications in examples/, with a few more classes.
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseEnv } from "node:util";
import { afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { bytecodeCache, prepare as preparePython } from "../../sdks/python/environment.mjs";
import { connect, defineJob, Worker } from "../../sdks/typescript/src/index.js";
import { cleanUps } from "../../server/test/clean-up.js";
import { temporaryDirectory } from "../../server/test/harness.js";
import { scaled } from "../../tools/scale.js";
import { available } from "../../tools/testing/available.js";
import { installCorvo } from "../corvo-command.js";
import { php, root, run, works } from "../deploy/programs.js";
import { matchesOutput, readPage } from "../docs/pages.js";
import { RealProxy } from "../sdks/real-proxies.js";
import { type ClusterNode, documentedWithoutSearch, leaderOf, nodesOf, voting } from "../test/cluster/nodes.js";
import { type Isolation, isolate } from "./isolation.js";
import { Program } from "./program.js";
import { installSymfony } from "./symfony.js";

const here = import.meta.dirname;
const guide = readPage("docs/guides/sqs.md");
const adminKey = "a-password-for-the-operator";
const quickJvm = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC";

let nodes: ClusterNode[];
let proxy: RealProxy;
let env: NodeJS.ProcessEnv;
let blockedHosts: Isolation["blockedHosts"];

beforeAll(async () => {
  nodes = await nodesOf(documentedWithoutSearch);
  for (const node of nodes) {
    node.isOptimized = true;
    await node.start();
  }
  await voting(nodes);
  await nodes[0].rest.post("auth/keys", { name: "operator", role: "admin", key: adminKey });
  for (const node of nodes) node.rest = node.rest.with({ "x-api-key": adminKey });
  const addresses = nodes.map(({ port }) => `127.0.0.1:${port}`);
  proxy = await RealProxy.start({ program: "nginx", http2Upstream: true, forwardsHeaders: true }, addresses);
  cleanUps.push(() => proxy.close());

  const bin = temporaryDirectory();
  await installCorvo(join(bin, "corvo"));
  const operator = {
    PATH: `${bin}:${process.env.PATH}`,
    XDG_CONFIG_HOME: bin,
    XDG_STATE_HOME: bin,
    CORVO_SERVER: proxy.url,
    CORVO_API_KEY: adminKey,
  };
  const createCredentials = guide.blocks.find(({ language }) => language === "sh")!;
  const printed = parseEnv(await new Program(createCredentials.code, bin, operator).finished());
  const credentials = { accessKeyId: printed.AWS_ACCESS_KEY_ID!, secretAccessKey: printed.AWS_SECRET_ACCESS_KEY! };
  const isolation = await isolate(proxy.url, credentials);
  env = { ...isolation.env, ...operator, ...bytecodeCache, JAVA_TOOL_OPTIONS: quickJvm };
  blockedHosts = isolation.blockedHosts;
});

afterEach(() => expect([...blockedHosts]).toEqual([]));

test("the guide shows the files of the examples", () => {
  const files = guide.blocks.filter(({ mode }) => mode === "file");
  expect(files).not.toEqual([]);
  for (const { file, code } of files) expect(readFileSync(`${root}examples/${file}`, "utf8")).toContain(code);
});

test("the AWS SDK for Go gets typed errors, and a group's messages once each, in order and unchanged", async () => {
  const folder = temporaryDirectory();
  await run("go", ["build", "-o", join(folder, "client"), "."], { cwd: join(here, "go") });
  expect(await new Program("./client", folder, env).finished()).toMatchInlineSnapshot(`
    "missing: true
    listed: go.fifo
    sent: 3
    received: <é>
    received: { "a" :1.0}
    "
  `);
});

test("Celery retries a task, and boto3 reads an error's code and a dead letter", async () => {
  const python = await preparePython();
  // The role `app` cannot give a queue a redrive policy.
  const script = new Program(`export $(corvo key sqs operator) && ${python} tasks.py`, here, env);
  expect(await script.finished()).toMatchInlineSnapshot(`
    "AWS.SimpleQueueService.NonExistentQueue
    after the last delivery: []
    dead letter: { "a" :1.0} 00ff
    "
  `);
  const worker = new Program(`${python} -m celery -A tasks worker --concurrency 1 2>&1`, here, env);
  onTestFinished(() => worker.kill());
  await worker.until((output) => output.includes("Hello Zoë, after 1 retry"));
  await expect.poll(() => countsOf("celery")).toMatchObject({ pending: 0, active: 0, completed: 2 });
});

const hasTools = (await works("mvn", "--version")) && (await works("apt-get", "--version"));

describe.runIf(available("Maven, a JDK and apt-get", hasTools))("the examples", { timeout: 900_000 }, () => {
  let spring: Program;
  let startSymfony: (command: string) => Program;

  test("Spring works as its README says", async () => {
    const folder = copyExample("spring");
    cpSync(join(here, "Updates.java"), join(folder, "src/main/java/shop/Updates.java"));
    useProxy(join(folder, "src/main/resources/application.properties"));
    spring = await followReadme("spring", (command) => new Program(command, folder, env));
    await spring.until((output) => output.includes("Shipping order 1042"));
  });

  test("Symfony works as its README says", async (context) => {
    const folder = copyExample("symfony");
    cpSync(join(here, "symfony"), folder, { recursive: true });
    for (const name of ["messenger", "updates"]) useProxy(join(folder, `config/packages/${name}.yaml`));
    const [program] = await Promise.all([php(context), installSymfony(folder)]);
    startSymfony = (command) => new Program(command, folder, { ...env, PATH: `${env.PATH}:${dirname(program)}` });
    const worker = await followReadme("symfony", startSymfony);
    await expect.poll(() => countsOf("invoices")).toMatchObject({ completed: 1 });
    worker.kill();
  });

  test("a TypeScript workflow calls a Spring listener as its child", async () => {
    const corvo = connect({ url: proxy.url, apiKey: adminKey });
    const checkout = defineJob<number, string>("checkout");
    const ship = defineJob<{ id: number }>("orders");
    const worker = new Worker(corvo);
    worker.handle(checkout, async (id, job) => {
      await job.call("ship", ship, { id });
      return `shipped ${id}`;
    });
    const running = worker.run();
    onTestFinished(async () => {
      worker.stop();
      await running;
      corvo.close();
    });
    expect(await corvo.call(checkout, 7)).toBe("shipped 7");
    await spring.until((output) => output.includes("Shipping order 7"));
  });

  test("all messages arrive in their groups' order, with retries, while the leader is killed", async () => {
    const total = scaled(400, 1000);
    const numbers = Array.from({ length: total }, (_, number) => number);
    const groupOf = (number: number): string => `group-${number % 50}`;
    const failsOnce = (number: number): boolean => number % 13 === 0;
    const updates = numbers.map((number) => `${number} ${groupOf(number)} ${failsOnce(number)}`);
    const symfonyProducer = startSymfony("php bin/console app:send-updates");
    const symfony = startSymfony("php bin/console messenger:consume updates");
    /** A message whose deletion was lost may be handled again, so only the first time counts. */
    const printed = (word: string, output: string): number[] => [
      ...new Set(output.match(RegExp(`(?<=^${word} )\\d+(?=\\n)`, "gm"))?.map(Number)),
    ];
    const handles = (consumer: Program, count: number): Promise<void> =>
      consumer.until((output) => printed("handled", output).length >= count);

    // Spring sends batches, so it starts later. The second half is held back, so that nobody can finish before the kill.
    const leader = await leaderOf(nodes);
    symfonyProducer.write(updates.slice(0, total / 2));
    await handles(symfony, 50);
    spring.write(updates.slice(0, total / 2));
    await handles(spring, 50);
    await leader.kill();
    for (const producer of [spring, symfonyProducer]) producer.write(updates.slice(total / 2));
    await Promise.all([symfonyProducer.finished(), handles(spring, total), handles(symfony, total)]);

    for (const [name, { output }] of Object.entries({ spring, symfony })) {
      expect(Object.groupBy(printed("handled", output), groupOf), name).toEqual(Object.groupBy(numbers, groupOf));
      expect(new Set(printed("failed", output)), name).toEqual(new Set(numbers.filter(failsOnce)));
      await expect
        .poll(() => countsOf(`${name}-updates.fifo`))
        .toMatchObject({ pending: 0, active: 0, completed: total });
    }
  });
});

const countsOf = async (queue: string): Promise<unknown> =>
  (await (await leaderOf(nodes)).rest.get(`queues/${queue}`)).json;

function copyExample(name: string): string {
  const folder = temporaryDirectory();
  cpSync(`${root}examples/${name}`, folder, { recursive: true });
  return folder;
}

function useProxy(settings: string): void {
  writeFileSync(settings, readFileSync(settings, "utf8").replace("localhost:8080", `127.0.0.1:${proxy.port}`));
}

/** Runs the commands of an example's README, and returns the one that keeps running. */
async function followReadme(name: string, start: (command: string) => Program): Promise<Program> {
  let worker: Program | undefined;
  for (const { code, mode, output } of readPage(`examples/${name}/README.md`).blocks) {
    const program = start(code);
    if (mode === "background") worker = program;
    else await program.finished();
    if (output !== undefined) await program.until((printed) => matchesOutput(output, printed));
  }
  return worker!;
}
