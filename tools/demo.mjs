// npm run demo: 50,000 real GitHub webhook deliveries through the REST webhook route, with workers in separate
// processes. The server, or the leader of a cluster, is killed with -9 three times. The final report must equal one that
// is computed without a queue.
import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { DiskLoss } from "./demo/lose-disk.mjs";
import { Nodes } from "./demo/nodes.mjs";
import { checkOrders, concurrency, placeOrders } from "./demo/orders.mjs";
import { Progress, printReport } from "./demo/print.mjs";
import { Producer } from "./demo/producer.mjs";
import { ensureBuilt, main, root, whole } from "./lib.mjs";

const help = `Shows that Corvo loses no jobs when a server crashes. The demo starts a server and two worker processes, and enqueues real GitHub webhook
deliveries. It kills the server three times with SIGKILL, then compares the workers' report with one computed without a queue. Meanwhile,
three customers place orders, to show that concurrency limits per customer and the sequence of each order's steps survive the crashes too.

Usage: npm run demo -- [flags]

  --jobs N      number of deliveries to enqueue (env: CORVO_DEMO_JOBS; default: 50000)
  --nodes N     number of servers: 1, 3 or 5; in a cluster, the demo kills the leader (default: 1)
  --backlog     enqueue all deliveries before the workers take any, with a --max-memory that is smaller than this backlog
  --lose-disk   instead of the three kills, delete the data directory halfway, and restore it from a continuous backup in a folder
  -h, --help    show this help

With --backlog, the server is killed one more time while it holds the whole backlog. The backlog needs at least 2,000 deliveries.

With --lose-disk, a single server loses about its last second. The demo lists the lost deliveries and sends them again. It fails if one of them
is older than the restored state, or if the two reports differ. It places no orders.

After each kill, the progress line shows how long it took until a write was acknowledged again. The demo takes a few minutes on two
cores, and gives up if no job is completed for a minute. The servers listen on free ports on this machine. Their data is kept in a temporary
directory and deleted at the end. The exit code is 0 if no job was lost or accepted twice, the two reports match, and no limit or
sequence was violated.
`;

const killsWanted = 3;
const workers = 2;
const mib = 1024 * 1024;
/** A server needs this much memory for a few jobs, and more for the record and the idempotency key of each further job. */
const memoryBytes = { base: 12 * mib, perJob: 1000 };
const backlogJobsMin = 2000;
const queue = "demo.webhooks";

const options = {
  jobs: { type: "string", default: process.env.CORVO_DEMO_JOBS ?? "50000" },
  nodes: { type: "string", default: "1" },
  backlog: { type: "boolean", default: false },
  "lose-disk": { type: "boolean", default: false },
};
main(demo, { help, options });

async function demo(values) {
  const jobs = whole("jobs", values.jobs);
  const count = whole("nodes", values.nodes);
  if (![1, 3, 5].includes(count)) throw new Error(`--nodes must be 1, 3 or 5, not ${count}`);
  if (values.backlog && jobs < backlogJobsMin)
    throw new Error(`--backlog needs --jobs ${backlogJobsMin} or more to exceed the memory limit, not ${jobs}`);
  if (values["lose-disk"] && (count > 1 || values.backlog))
    throw new Error("--lose-disk cannot be combined with --nodes or --backlog");
  const memoryMiB = values.backlog ? Math.ceil((memoryBytes.base + jobs * memoryBytes.perJob) / mib) : 0;
  await ensureBuilt();
  const { deliveries, digest, Report } = await import("./demo/deliveries.mjs");
  const { connect } = await import("@corvo/sdk");
  const all = deliveries();
  const expected = new Report();
  for (let i = 0; i < jobs; i++) expected.add(digest(all[i % all.length].event, JSON.parse(all[i % all.length].body)));

  process.stderr.write("The demo kills servers on purpose, so expect warnings about lost connections.\n");
  const home = mkdtempSync(join(tmpdir(), "corvo-demo-"));
  const children = new Set();
  let producer;
  try {
    const diskLoss = values["lose-disk"] ? new DiskLoss(home) : undefined;
    const flags = values.backlog ? ["--max-memory", `${memoryMiB}MiB`] : diskLoss?.serverFlags;
    const nodes = await Nodes.start(count, home, children, flags);
    const url = nodes.urls.join(",");
    const notes = Array.from({ length: workers }, (_, i) => join(home, `worker-${i}.notes`));
    const client = connect({ url, requestTimeoutMs: 60_000, tries: 1000 });
    producer = new Producer(nodes.urls);
    const progress = new Progress();
    const run = { jobs, count, completed: 0, kills: [] };
    const send = (numbers) => producer.send(all, numbers, `/api/v1/webhooks/${queue}`);
    const sent = send([...Array(jobs).keys()]);
    const backlog = values.backlog ? await buildBacklog(run, nodes, sent, producer, progress) : undefined;
    const crew = notes.map((file, i) => startWorker(children, [url, file, String(i)]));
    const loseDisk = async () => {
      while (producer.acknowledged < jobs / 2) await delay(5, undefined, { ref: false });
      await diskLoss.destroyAndRestore(nodes);
      await sent;
      await send(diskLoss.findLost(producer, await collect(client, producer.ids, new Report())));
      run.completed = 0; // The count from before the restore may include lost jobs.
      await watch(run, client, producer, progress);
    };
    const [orders] = await Promise.all([
      diskLoss ? [] : placeOrders(client, killsWanted, (burst) => untilKillIsDue(run, burst + 1)),
      sent,
      watch(run, client, producer, progress),
      diskLoss ? loseDisk() : killLeaders(run, nodes),
    ]);
    process.stderr.write("\nAll deliveries are done. Reading every job back to check its result…\n");
    const { steps, outOfOrder, mostAtOnce } = await checkOrders(client, orders);
    for (const one of crew) one.kill("SIGTERM");
    await Promise.all(crew.map((one) => one.exitCode ?? new Promise((resolve) => one.once("exit", resolve))));

    const report = new Report();
    const found = await collect(client, producer.ids, report);
    client.close();
    const same = report.lines().join("\n") === expected.lines().join("\n");
    printReport(report.lines(), same);
    const lost = producer.ids.filter((id) => !found.has(id)).length + (jobs - new Set(producer.ids).size);
    const { repeated, acceptedTwice } = readNotes(notes);
    if (diskLoss) diskLoss.report(acceptedTwice);
    else {
      process.stdout.write(
        `${jobs.toLocaleString("en-US")} acknowledged, ${lost} lost, ${repeated} delivered more than once, ${acceptedTwice} accepted twice\n`,
      );
      process.stdout.write(
        `(${count === 1 ? "server" : "leader"} killed with -9 ${run.kills.length} times, next write after ${run.kills.join(", ")}; ${progress.seconds.toFixed(1)} s)\n`,
      );
      process.stdout.write(
        `${steps} steps of ${orders.length} orders, ${outOfOrder} out of order, at most ${mostAtOnce} at a time per customer (limit: ${concurrency})\n`,
      );
    }
    if (backlog !== undefined) {
      const [disk, memory] = [backlog.diskBytes, backlog.memoryBytes].map((bytes) => Math.round(bytes / mib));
      process.stdout.write(
        `The backlog had ${disk} MiB on disk and ${memory} MiB in memory (--max-memory ${memoryMiB}MiB)\n`,
      );
      if (backlog.diskBytes <= memoryMiB * mib) throw new Error("the backlog was not larger than the memory limit");
    }
    if (outOfOrder > 0 || mostAtOnce > concurrency) throw new Error("the orders violated a sequence or a limit");
    if (!same) throw new Error("the report differs from the one computed without a queue");
    if (lost > 0 || (acceptedTwice > 0 && !diskLoss))
      throw new Error(`${lost} jobs were lost and ${acceptedTwice} were accepted twice`);
    process.stdout.write("All checks passed.\n");
  } finally {
    producer?.stop();
    for (const one of children) one.kill("SIGKILL");
    rmSync(home, { recursive: true, force: true });
  }
}

/** Waits until all deliveries are enqueued, and kills the leader. Resolves with the size of the backlog after that. */
async function buildBacklog(run, nodes, sent, producer, progress) {
  const timer = setInterval(() => progress.show({ ...run, acknowledged: producer.acknowledged }), 100);
  await sent.finally(() => clearInterval(timer));
  await killLeader(run, nodes);
  return await nodes.backlog();
}

/** Shows the progress until all jobs are completed. */
async function watch(run, client, producer, progress) {
  let lastProgress = { completed: 0, seconds: progress.seconds };
  while (run.completed < run.jobs) {
    await delay(100);
    const queues = await client.queues().catch(() => []);
    run.completed = Math.max(run.completed, Number(queues.find(({ name }) => name === queue)?.completed ?? 0));
    progress.show({ ...run, acknowledged: producer.acknowledged });
    if (run.completed > lastProgress.completed) lastProgress = { completed: run.completed, seconds: progress.seconds };
    if (progress.seconds - lastProgress.seconds > 60)
      throw new Error(`no job was completed for a minute, after ${run.completed} of ${run.jobs}`);
  }
}

/** The kills are due when a quarter, half and three quarters of the jobs are completed. */
async function untilKillIsDue(run, number) {
  while (run.completed <= (run.jobs * number) / (killsWanted + 1)) await delay(20, undefined, { ref: false });
}

async function killLeaders(run, nodes) {
  for (let i = 1; i <= killsWanted; i++) {
    await untilKillIsDue(run, i);
    await killLeader(run, nodes);
  }
}

async function killLeader(run, nodes) {
  const killed = await nodes.killLeader();
  const startMs = performance.now();
  if (run.count === 1) await nodes.restart(killed);
  await nodes.whenWritable();
  run.kills.push(`${((performance.now() - startMs) / 1000).toFixed(2)} s`);
  if (run.count > 1) await nodes.restart(killed);
  await nodes.whenHealthy();
}

/** Adds the results of these jobs to the report. Returns the IDs of the jobs that exist. */
async function collect(client, ids, report) {
  const found = new Set();
  for (let at = 0; at < ids.length; at += 500) {
    for (const job of await client.jobs(ids.slice(at, at + 500))) {
      found.add(job.id);
      if (job.resultJson !== "") report.add(JSON.parse(job.resultJson));
    }
  }
  return found;
}

/** Counts the jobs that the workers have noted more than once: as delivered (D), as accepted (A). */
function readNotes(files) {
  const counts = { D: new Map(), A: new Map() };
  for (const line of files.flatMap((file) => readFileSync(file, "utf8").split("\n"))) {
    const [kind, id] = line.split(" ");
    counts[kind]?.set(id, (counts[kind].get(id) ?? 0) + 1);
  }
  const repeated = (map) => [...map.values()].filter((n) => n > 1).length;
  return { repeated: repeated(counts.D), acceptedTwice: repeated(counts.A) };
}

function startWorker(children, args) {
  const one = spawn(process.execPath, [join(root, "tools/demo/worker.mjs"), ...args], {
    stdio: ["ignore", "ignore", "pipe"],
  });
  children.add(one);
  one.once("exit", () => children.delete(one));
  createInterface({ input: one.stderr }).on("line", (line) => process.stderr.write(`\n${line}\n`));
  return one;
}
