// Fills the disk of a real server with different loads, and restarts it each time. The server must start, hand out every job
// that it has acknowledged, and accept jobs again without anyone deleting files. Mounting the disks needs root on Linux.
import { execFile, execFileSync } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { proofSeconds } from "../../tools/scale.js";
import { forEachSeed } from "../../tools/seeded.js";
import { cleanUpFromHere, cleanUps } from "./clean-up.js";
import { temporaryDirectory } from "./harness.js";
import { corvoArgs, type ServerProcess, startProcess } from "./process.js";
import { Rest } from "./rest.js";
import { canMountDisks, fillDisk, mountDisk } from "./small-disk.js";

const mib = 1024 * 1024;

interface Load {
  name: string;
  payloadBytes: number;
  resultBytes?: number;
  /** Whether the jobs wait until the disk is full. Otherwise each is completed at once. */
  isBacklog?: boolean;
  /** Whether each request also adds a job that waits for the whole test, so that no archive segment becomes empty. */
  hasLongLived?: boolean;
  /** Whether another application takes all free space on the way, and never gives it back. */
  hasNeighbour?: boolean;
}

const loads: readonly Load[] = [
  { name: "finished jobs of 200 KB between long-lived ones", payloadBytes: 200_000, hasLongLived: true },
  { name: "a backlog of 200 KB jobs", payloadBytes: 200_000, isBacklog: true },
  { name: "a backlog of 1 KB jobs", payloadBytes: 1000, isBacklog: true },
  { name: "a backlog of 10 KB jobs and long-lived ones", payloadBytes: 10_000, isBacklog: true, hasLongLived: true },
  { name: "results of 100 KB", payloadBytes: 100, resultBytes: 100_000 },
  { name: "jobs of 10 KB and another application", payloadBytes: 10_000, hasNeighbour: true },
];

/** The first has the default sizes of the server's files. */
const disks = [
  { diskMiB: 400, fileMiB: 64, shards: 1 },
  { diskMiB: 72, fileMiB: 8, shards: 1 },
  { diskMiB: 160, fileMiB: 16, shards: 1 },
  { diskMiB: 144, fileMiB: 8, shards: 2 },
];

const remedies = [
  "corvo job purge",
  "a shorter retention",
  "deleting the queue",
  "a retention for the queue",
  "a size limit",
] as const;

const rounds = disks
  .flatMap((disk) => loads.map((load) => ({ ...disk, ...load })))
  .map((round, i) => ({
    ...round,
    number: i + 1,
    remedy: remedies[i % remedies.length],
    signal: i % 2 === 0 ? ("SIGTERM" as const) : ("SIGKILL" as const),
  }));

/** A server that has rejected jobs for this long has nothing left to give up. */
const fullAfterMs = 4000;
const roundMsMax = 600_000;

test.runIf(canMountDisks())(
  "a server recovers from a full disk",
  // Any 24 consecutive seeds run all rounds. In round 15, the newest archive segment fits only without its deleted jobs.
  () =>
    forEachSeed([15], 1, async (seed) => {
      const round = rounds.at((seed - 1) % rounds.length)!;
      const { number, name, diskMiB, shards, signal, remedy } = round;
      console.log(`Round ${number}: ${name} on ${diskMiB} MiB with ${shards} shard(s), then ${signal} and ${remedy}`);
      const cleanUp = cleanUpFromHere();
      const started: ServerProcess[] = [];
      try {
        await fillAndRecover(round, started);
      } catch (cause) {
        console.log(started.flatMap(({ lines }) => lines).join("\n"));
        throw cause;
      } finally {
        await cleanUp();
      }
    }),
  proofSeconds * 1000 + 2 * roundMsMax,
);

/** Runs one round, and adds each server that it starts to `started`. */
async function fillAndRecover(
  { diskMiB, fileMiB, shards, remedy, signal, ...load }: (typeof rounds)[number],
  started: ServerProcess[],
): Promise<void> {
  const { payloadBytes, resultBytes = 0, isBacklog, hasLongLived, hasNeighbour } = load;
  const disk = temporaryDirectory();
  mountDisk(disk, diskMiB * 1024);
  const flags = {
    "log-segment-size": `${fileMiB}MiB`,
    "archive-reserve": `${fileMiB}MiB`,
    "raft-shards": `${shards}`,
  };
  const namespaces = ["default", "acme"].slice(0, shards);
  let clients: Rest[] = [];
  const restart = async (more = {}): Promise<void> => {
    const stopped = await started.at(-1)?.signal(signal);
    if (stopped !== undefined) expect(stopped).toBe(signal === "SIGTERM" ? 0 : signal);
    started.push(await startProcess(`${disk}/data`, { ...flags, ...more }));
    const rest = new Rest(started.at(-1)!.port);
    cleanUps.push(() => rest.close());
    clients = namespaces.map((namespace) => rest.with({ "x-corvo-namespace": namespace }));
  };

  /** The hash of the payload of each job that has not been completed. */
  const unfinished = new Map<string, string>();
  const longLived: { id: string; namespace: number; hash: string }[] = [];
  let added = 0;
  const count = Math.min(500, Math.ceil(400_000 / (payloadBytes + resultBytes)));
  /** Returns false if the disk is full. */
  const add = async (client: Rest): Promise<boolean> => {
    const jobs = Array.from({ length: count }, () => ({ queue: "q", payload: words(payloadBytes) }));
    const waiting = hasLongLived ? [{ queue: "long-lived", payload: words(1500) }] : [];
    const { status, json, text } = await client.post("enqueue/batch", { jobs: [...jobs, ...waiting] });
    if (json?.code === "DISK_FULL") return false;
    expect(status, text).toBe(201);
    for (const [i, { payload }] of jobs.entries()) unfinished.set(json.job_ids[i], hashOf(payload));
    for (const { payload } of waiting)
      longLived.push({ id: json.job_ids[count], namespace: clients.indexOf(client), hash: hashOf(payload) });
    added += count;
    return true;
  };
  const drain = async (client: Rest): Promise<void> => {
    while ((await queueOf(client)).pending > 0) {
      const fetched = await client.post("fetch/batch", { queues: ["q"], count, timeout: 60 });
      expect(fetched.status, fetched.text.slice(0, 200)).toBe(200);
      const jobs: { job_id: string; fence: string; payload: string }[] = fetched.json.jobs;
      const acks = jobs.map(({ job_id, fence }) => ({ job_id, fence, result: words(resultBytes) }));
      expect((await client.post("ack/batch", { acks })).json).toMatchObject({ acked: jobs.length });
      for (const { job_id, payload } of jobs) {
        expect(hashOf(payload), job_id).toBe(unfinished.get(job_id));
        unfinished.delete(job_id);
      }
    }
  };

  await restart();
  let neighbourComes = hasNeighbour;
  for (let turn = 0, acceptedMs = performance.now(); performance.now() - acceptedMs < fullAfterMs; turn++) {
    const client = clients[turn % clients.length];
    if (await add(client)) acceptedMs = performance.now();
    else await sleep(100);
    if (!isBacklog) await drain(client);
    if (neighbourComes && added * payloadBytes > (diskMiB / 8) * mib) {
      fillDisk(disk);
      neighbourComes = false;
    }
  }

  await restart();
  for (const client of clients) await drain(client);
  expect(unfinished.size).toBe(0);
  await restart();
  const queues = await Promise.all(clients.map(queueOf));
  expect(queues.reduce((sum, { completed }) => sum + completed, 0)).toBe(added);

  if (remedy === "a shorter retention") await restart({ retention: "1s" });
  else if (remedy === "corvo job purge") {
    const purge = ["job", "purge", "--older-than", "0s", "--yes", "--server", started.at(-1)!.url];
    expect((await promisify(execFile)(process.execPath, [...corvoArgs, ...purge])).stdout).toContain(
      `purged: ${added} `,
    );
  } else {
    const retention = remedy === "a size limit" ? { max_bytes: mib } : { completed_ms: 0 };
    for (const client of clients) {
      const { status, text } = await (remedy === "deleting the queue"
        ? client.delete("queues/q")
        : client.post("queues/q/retention", retention));
      expect(status, text).toBe(200);
    }
  }
  // A single accepted job would not show that the space has really been freed.
  for (const goal = added + (shards * fileMiB * mib) / 2 / (payloadBytes + resultBytes); added < goal;)
    for (const client of clients) {
      await expect
        .poll(() => add(client), { interval: 100 })
        .toBe(true)
        .catch((cause) => {
          throw new Error(`The server accepts no jobs. Its files, in KiB:\n${execFileSync("du", ["-ak", disk])}`, {
            cause,
          });
        });
      await drain(client);
    }
  expect(unfinished.size).toBe(0);
  for (const { id, namespace, hash } of longLived)
    expect(hashOf((await clients[namespace].job(id)).payload), id).toBe(hash);
}

async function queueOf(client: Rest): Promise<{ pending: number; completed: number }> {
  const queues: { name: string; pending: number; completed: number }[] = (await client.get("queues")).json;
  return queues.find(({ name }) => name === "q") ?? { pending: 0, completed: 0 };
}

const hashOf = (payload: string): string => createHash("md5").update(payload).digest("base64");

/** Text with many different words, which makes the search index as large as it gets. */
function words(bytes: number): string {
  return randomBytes(bytes).toString("base64").slice(0, bytes);
}
