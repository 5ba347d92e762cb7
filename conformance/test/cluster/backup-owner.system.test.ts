// Real servers refuse to start on the wrong directory for their backup, and the commands in their errors resolve that.
import { execFile } from "node:child_process";
import { cpSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { backupKey } from "../../../server/test/backup-bucket.js";
import { cleanUpFromHere } from "../../../server/test/clean-up.js";
import { temporaryDirectory } from "../../../server/test/harness.js";
import { corvoArgs } from "../../../server/test/process.js";
import { Buckets } from "../operator/buckets.js";
import { type ClusterNode, documentedWithoutSearch, leaderOf, nodesOf, threeVoters, until } from "./nodes.js";

let url: string;
let backup: string;
beforeEach(() => {
  const cleanUp = cleanUpFromHere();
  url = `file://${temporaryDirectory()}`;
  backup = `--backup-url ${url} --backup-interval 100ms`;
  vi.stubEnv("CORVO_BACKUP_KEY", backupKey);
  return cleanUp;
});
afterEach(() => void vi.unstubAllEnvs());

const shell = (command: string, env = {}) =>
  promisify(execFile)("sh", ["-c", `corvo() { ${process.execPath} ${corvoArgs.join(" ")} "$@"; }; ${command}`], {
    env: { ...process.env, ...env },
  });

const commandsIn = (line: string): string[] => Array.from(line.matchAll(/`(.+?)`/g), ([, command]) => command);

/** Expects the node not to start with an error that contains `texts`, and returns the commands in its hint. */
async function refusal(node: ClusterNode, ...texts: string[]): Promise<string[]> {
  await expect(node.start()).rejects.toThrow();
  const error = (): string => /^error: .*/ms.exec(node.process.lines.join("\n"))?.[0] ?? "";
  for (const text of ["\nhint:", ...texts]) await expect.poll(error).toContain(text);
  return commandsIn(error());
}

test("a replacement server gets the backup by following its errors, after any mistake", async () => {
  const plain = "corvo server --bind :8080 --raft-bind :9000 --raft-shards 2 --data-dir data --read-view=false";
  const [node] = await nodesOf([plain]);
  const [withoutBackup, withBackup, dir] = [node.command, `${node.command} ${backup}`, join(node.folder, "data")];
  const run = async (command: string, work: () => Promise<unknown>): Promise<void> => {
    node.command = command;
    await node.start();
    await work();
    await node.process.signal("SIGTERM");
    node.command = withBackup;
  };
  const ids: string[] = [];
  const checkAndAdd = async (): Promise<void> => {
    for (const id of ids) expect((await node.rest.job(id)).state).toBe("pending");
    ids.push(await node.rest.add("mail"));
  };
  await run(withBackup, checkAndAdd);

  rmSync(dir, { recursive: true });
  const [restore] = await refusal(node, "contains a backup", "--join");
  expect(readdirSync(dir)).toEqual(["lock"]);
  await expect(shell(restore, { CORVO_FAILPOINT: "restore-made:1" })).rejects.toThrow();
  node.command = withoutBackup;
  await shell((await refusal(node, "did not finish"))[0]);
  await run(withBackup, checkAndAdd);

  rmSync(dir, { recursive: true });
  await run(withoutBackup, () => node.rest.add("other"));
  await shell((await refusal(node, "it holds 1 job", "--join"))[1]);
  await run(withBackup, checkAndAdd);

  rmSync(dir, { recursive: true });
  await shell(`corvo restore ${url} --data-dir ${dir}`);
  await shell((await refusal(node, "belongs to cluster", "without cluster flags"))[0]);
  await run(withBackup, checkAndAdd);
  expect((await shell(`corvo verify ${url}`)).stdout).toContain(`intact  ${ids.length} live`);
});

test("no node serves after all three were rolled back, and the restore in their error has the later jobs", async () => {
  const buckets = new Buckets();
  onTestFinished(() => buckets.close());
  const env = { CORVO_BACKUP_ENDPOINT: await buckets.listen(), AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "key" };
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
  url = "s3://production";
  const nodes = await threeVoters(
    undefined,
    documentedWithoutSearch.map((command) => `${command} --backup-url ${url} --backup-interval 100ms`),
  );
  const [data, copy] = ["data", "copy"].map((name) => join(nodes[0].folder, name));
  const killAll = () => Promise.all(nodes.map((node) => node.kill()));
  await killAll();
  cpSync(data, copy, { recursive: true });
  await Promise.all(nodes.map((node) => node.start()));
  const id = await (await leaderOf(nodes)).rest.add("mail");
  await until(async () => (await shell(`corvo verify ${url}`).catch(() => {}))?.stdout.includes("1 live"));
  await killAll();
  rmSync(data, { recursive: true });
  cpSync(copy, data, { recursive: true });

  // A distant bucket names its owner in time, but the comparison of the logs takes several more requests.
  buckets.onRequest = (_, path) => path.includes("bases") && delay(2000);
  const served = nodes.map(async (node) => {
    if (
      !(await node.start().then(
        () => true,
        () => false,
      ))
    )
      return false;
    const accepted = await node.rest.add("mail").catch(() => undefined);
    await until(async () => (await fetch(`${node.url}/readyz`)).status === 503);
    return accepted !== undefined;
  });
  expect(await Promise.all(served)).toEqual([false, false, false]);
  await killAll();
  buckets.onRequest = undefined;
  const hintOf = ({ process }: ClusterNode) => process.lines.find((line) => line.includes("corvo restore"));
  const node = nodes.find(hintOf)!;
  await shell(commandsIn(hintOf(node)!).at(-1)!);
  await node.start();
  expect((await node.rest.job(id)).state).toBe("pending");
});

test("a takeover beside a busy cluster has every job that the cluster has acknowledged", async () => {
  const nodes = await threeVoters(
    undefined,
    documentedWithoutSearch.map((command) => `${command} --backup-url ${url} --backup-interval 500ms`),
  );
  const { rest, folder } = await leaderOf(nodes);
  await until(async () => (await shell(`corvo verify ${url}`).catch(() => {})) !== undefined);
  let acknowledged = 0;
  const clients = Array.from({ length: 4 }, async () => {
    while ((await rest.post("enqueue", { queue: "mail" })).json.reason !== "READ_ONLY") acknowledged++;
  });
  const { stdout, stderr } = await shell(`corvo restore ${url} --data-dir ${folder}/restored --take-over -o json`);
  await Promise.all(clients);
  expect(JSON.parse(stdout).live_jobs).toBe(acknowledged);
  expect(stderr).not.toContain("warning");
});

test("a node with another cluster's bucket does not join, and a member with that bucket forwards no job", async () => {
  const [owner, leader, node] = await nodesOf([
    `corvo server --bind :8090 --data-dir owner --read-view=false ${backup}`,
    ...documentedWithoutSearch.slice(0, 2),
  ]);
  await Promise.all([owner.start(), leader.start()]);
  const { command } = node;
  node.command = `${command} ${backup}`;
  await refusal(node, "leave out --backup-url", `corvo restore ${url} --data-dir`);
  expect(readdirSync(join(node.folder, "data/node-2"))).toEqual(["lock"]);
  expect((await leader.status())?.nodes).toHaveLength(1);

  // While the bucket is missing, the node cannot know.
  await owner.kill();
  const folder = fileURLToPath(url);
  renameSync(folder, `${folder}.away`);
  await node.start();
  renameSync(`${folder}.away`, folder);
  await node.process.line(/has stopped serving/);
  expect((await node.rest.post("enqueue", { queue: "mail" })).json.reason).toBe("READ_ONLY");
});
