// The rows of the benchmark table that measure a server with a week of finished jobs. It runs with its default settings.
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { payloadOf } from "./loads.js";
import { Probe } from "./probe.js";
import { ServerProcess } from "./server-process.js";
import { type Group, indexIdle, type Result, type RowPlan, round, type TestBed, wait } from "./test-bed.js";

/** The size for which the targets apply. */
const fullJobs = 20_000_000;
const queues = 1000;
/** A fetch can name at most this many queues. */
const queuesPerWorker = 100;
/** Three hours less than the default retention, so that no job expires before the last row has been measured. */
const historyMs = (7 * 24 - 3) * 3_600_000;
/** The clock moves about every ten simulated minutes, or less often if a queue would get fewer than five jobs in between. */
const roundsMax = 1000;
const tenants = 4999;
const payload = payloadOf(200);

/** Every condition of the dashboard's search box, with values that match many jobs, few jobs or none. */
const conditions = [
  ...["", "queue:bench.h7", "queue:bench.h7*", "queue:bench.h7 state:completed", "state:completed", "state:dead"],
  ...["state:held", "hold:budget", "state:waiting", "step:absent", "waiting_for:signal", "waiting>1h"],
  ...["priority:normal", "priority:high", "id:job_0", "key:absent", "batch:absent", "chain:absent", "parent:absent"],
  ...["worker:absent", "error_group:absent", "group:absent", "sequence:absent", "limit:absent"],
  ...["limit:absent limit_key:absent", "agent:true", "attempt>=2", "age>6d", "age<1d"],
  ...["tag.tenant:t7", "tag.tenant:absent", "tag.tenant:t7 state:dead"],
];
/** These may return a cursor instead of a full page. */
const scans = ["error~declined", "error~absent", "payload~absent", "payload.customer:absent"];
const sorts = ["created_at", "priority", "started_at", "completed_at", "attempt"];
/** The dashboard shows the most frequent values of such fields beside a search. */
const facets = ["state", "queue", "priority", "worker_id", "tags.tenant"];

interface History {
  server: ServerProcess;
  readonly dataDir: string;
  readonly jobs: number;
}

/** Memory, idle time, searches and a restart with 20 million finished jobs in 1,000 queues. */
export function historyGroup(bed: TestBed): Group<History> {
  const jobs = bed.options.historyJobs ?? fullJobs;
  // Another size gets other names, so that it cannot be published as the real thing.
  const row = (what: string, unit: string, must: number, run: RowPlan<History>["run"]): RowPlan<History> => {
    return { name: `history of ${jobs / 1e6} M jobs, ${what}`, unit, more: false, must, once: true, run };
  };
  return {
    flags: [],
    pastMs: historyMs,
    async prepare(server, home) {
      await fill(bed, server, jobs);
      return { server, dataDir: join(home, "data"), jobs };
    },
    end: ({ server }) => server.stop(),
    rows: [
      row("main thread while idle", "%", 3, (on) => idle(bed, on)),
      row("slowest first page of a search", "s", 1, slowestSearch),
      row("resident memory", "MB", 600, memory),
      row("restart to the first write and search", "s", 15, (on) => restart(bed, on)),
    ],
  };
}

async function fill(bed: TestBed, server: ServerProcess, jobs: number): Promise<void> {
  const rounds = Math.min(roundsMax, Math.ceil(jobs / queues / 5));
  for (let turn = 1, done = 0; turn <= rounds; turn++) {
    const count = Math.floor(((jobs / queues) * turn) / rounds) * queues - done;
    await finishJobs(bed, server, done, count);
    done += count;
    // A real week gives the search index time to keep up. Asking often would be a load of its own with so many queues.
    if (turn % 5 === 0 || turn === rounds) await indexIdle(server, 1000);
    await server.setPastMs(Math.round(historyMs * (1 - turn / rounds)));
    if (turn % 20 === 0) bed.options.print(`${done} of ${jobs} jobs, ${server.memoryMegabytes("VmRSS")} MB of memory`);
  }
  await server.idle();
}

/** Completes the same number of jobs in each queue, and lets one more job die. */
async function finishJobs(bed: TestBed, server: ServerProcess, first: number, count: number): Promise<void> {
  const workers = queues / queuesPerWorker;
  const work = async (_: unknown, worker: number): Promise<void> => {
    const names = Array.from({ length: queuesPerWorker }, (_, i) => `bench.h${worker * queuesPerWorker + i}`);
    const item = (n: number) => {
      const tags = `{"tenant":"t${(first + n * workers + worker) % tenants}"}`;
      return { queue: names[n % names.length], payload, tags };
    };
    const load = { jobs: count / workers, ms: 600_000, streams: 1, fetchFrom: names, item };
    const added = await bed.fill(server, load.jobs, { ...load, enqueue: 200 });
    if (added.completed !== load.jobs) throw new Error(`jobs were rejected: ${added.firstError}`);
    const { completed, firstError } = await bed.stream(server, { ...load, enqueue: 0, fetch: 200 });
    if (completed !== load.jobs) throw new Error(`only ${completed} of ${load.jobs} jobs completed: ${firstError}`);
  };
  await Promise.all(Array.from({ length: workers }, work));
  const { job_id } = await post(server, "enqueue", { queue: "bench.h0", payload: {}, max_retries: 1 });
  await post(server, "fetch", { queues: ["bench.h0"], worker_id: "bench-worker-0" });
  await post(server, `fail/${job_id}`, { error: "the card was declined" });
}

async function idle(bed: TestBed, { server }: History): Promise<Result> {
  const [startMs, usedMs] = [performance.now(), server.cpuMs("main")];
  await wait(12 * bed.ms); // By default this is a minute, which includes the slower timers.
  return { value: round((100 * (server.cpuMs("main") - usedMs)) / (performance.now() - startMs)), errors: 0 };
}

async function slowestSearch({ server }: History): Promise<Result> {
  const { whereFilter } = await import("@corvo/sdk/where");
  const times: { name: string; seconds: number }[] = [];
  const failures: string[] = [];
  const measure = async (name: string, path: string, body: object): Promise<void> => {
    const startMs = performance.now();
    await post(server, path, body).catch((error: Error) => failures.push(`${name}: ${error.message}`));
    times.push({ name, seconds: round((performance.now() - startMs) / 1000) });
  };
  const page = (where: string) => ({ ...(where && whereFilter(where, Date.now())), why: true, limit: 100 });
  for (const where of [...conditions, ...scans])
    await measure(`"${where}"`, "jobs/search", { ...page(where), allow_partial: scans.includes(where) });
  for (const where of ["", "state:completed", "state:active", "queue:bench.h7"])
    for (const sort of sorts)
      for (const order of ["asc", "desc"])
        await measure(`"${where}" by ${sort} ${order}`, "jobs/search", { ...page(where), sort, order });
  for (const field of facets) await measure(`count by ${field}`, "jobs/count", { by: [field] });
  times.sort((a, b) => b.seconds - a.seconds);
  const slowest = times.filter(({ seconds }, i) => i < 3 || seconds > 1).map((one) => `${one.name} ${one.seconds} s`);
  return { value: times[0].seconds, errors: failures.length, note: [...slowest, ...failures].join("; ") };
}

async function memory({ server, dataDir }: History): Promise<Result> {
  const diskMegabytes = Number.parseInt(execFileSync("du", ["-s", "-BMB", dataDir], { encoding: "utf8" }), 10);
  const note = `at most ${server.memoryMegabytes("VmHWM")} MB so far; ${diskMegabytes} MB on disk`;
  return { value: server.memoryMegabytes("VmRSS"), errors: 0, note };
}

async function restart(bed: TestBed, on: History): Promise<Result> {
  await on.server.stop("SIGKILL");
  const startMs = performance.now();
  const seconds = () => round((performance.now() - startMs) / 1000);
  const server = (on.server = await ServerProcess.start(bed.options.corvo, on.dataDir));
  await post(server, "enqueue", { queue: "bench.h0", payload: {} });
  const writeSeconds = seconds();
  const search = () => post(server, "jobs/search", { state: ["completed"] }).catch(() => undefined);
  let found = await search();
  while (found === undefined && seconds() < 600) found = await wait(50).then(search);
  const value = seconds();
  await server.idle();
  const note = `after kill -9; first write after ${writeSeconds} s; ${found?.total} completed jobs; ${server.memoryMegabytes("VmRSS")} MB of memory afterwards`;
  return { value, errors: found?.total === on.jobs ? 0 : 1, note };
}

async function post(server: ServerProcess, path: string, body: object): Promise<Record<string, unknown>> {
  const probe = new Probe(server.url);
  const { status, text } = await probe
    .ask({ verb: "POST", path: `/api/v1/${path}`, body })
    .finally(() => probe.close());
  if (status >= 300) throw new Error(`${status} ${text.slice(0, 120)}`);
  return JSON.parse(text);
}
