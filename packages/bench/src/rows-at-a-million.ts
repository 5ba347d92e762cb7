// The rows of the benchmark table that measure queries and bulk operations on a server with a million jobs.
import type { JobItem } from "./loads.js";
import { Probe, type Probed, type ProbeRequest } from "./probe.js";
import { runtimeFacts, type ServerProcess } from "./server-process.js";
import { type Group, indexIdle, type Result, round, type TestBed, wait } from "./test-bed.js";

const jobs = 1_000_000;
const queues = 5;
const finished = 50_000;
const tenants = 5_000;
const regions = 10;
const vocabulary = 5_000;
/** The number of requests in each run. The 99th percentile is then the fifth slowest. */
const queries = 500;
/** The number of requests for searches that may have to read every payload. */
const absent = 50;

interface Million {
  probe: Probe;
  server: ServerProcess;
  /** IDs of pending jobs from the start, the middle and the end of each queue. */
  ids: string[];
}

type ResponseBody = Record<string, unknown> & {
  jobs?: { id: string; queue: string; state: string }[];
  results?: unknown[];
};

/**
 * A million pending jobs in five queues with tags and a text index, and some finished ones: searches, counts and bulk changes.
 */
export function millionGroup(bed: TestBed): Group<Million> {
  const ms = { unit: "ms", more: false };
  const bulk = { unit: "jobs/s", more: true, must: 50_000, aim: 100_000 };
  return {
    flags: [],
    prepare: (server) => prepare(bed, server, bed.options.print),
    end: async ({ probe }) => probe.close(),
    rows: [
      {
        ...ms,
        name: "search by queue and state at 1 M jobs, p99",
        must: 10,
        aim: 5,
        run: (on) => p99(on, byQueueAndState, pageFault),
      },
      { ...ms, name: "search by tag at 1 M jobs, p99", must: 50, aim: 25, run: (on) => p99(on, byTag, pageFault) },
      { ...ms, name: "full text at 1 M jobs, p99", must: 50, aim: 25, run: (on) => p99(on, byWords, resultFault) },
      {
        ...ms,
        name: "full text that is nowhere, at 1 M jobs, p99",
        must: 50,
        aim: 25,
        run: (on) => p99(on, byAbsentWords, noResultFault, absent),
      },
      {
        ...ms,
        name: "counts at 1 M jobs, p99 beyond the round trip",
        must: 1,
        aim: 0.5,
        run: (on) => beyondRoundTrip(on, counts, () => undefined),
      },
      {
        ...ms,
        name: "explain at 1 M pending, p99 beyond the round trip",
        must: 1,
        aim: 0.5,
        run: (on) => beyondRoundTrip(on, explain(on), explainFault),
      },
      {
        ...bulk,
        name: "bulk cancel by filter, 200,000 pending jobs",
        run: (on, turn) => bulkRun(on, `bench.m${turn % queues}`, "cancel"),
      },
      {
        ...bulk,
        name: "bulk retry by filter, 200,000 finished jobs from the archive",
        run: (on, turn) => bulkRun(on, `bench.m${turn % queues}`, "retry"),
      },
    ],
  };
}

/** Gives each job its own words from a vocabulary with an even distribution. */
function item(n: number): JobItem {
  const word = (i: number): string => `w${((n * 7919 + i * 104_729) % vocabulary).toString(36)}`;
  const words = Array.from({ length: 12 }, (_, i) => word(i)).join(" ");
  const head = `{"order":${n},"words":"${words} u${n.toString(36)}","data":"`;
  return {
    queue: `bench.m${n % queues}`,
    payload: `${head}${"x".repeat(Math.max(0, 198 - head.length))}"}`,
    tags: `{"tenant":"t${n % tenants}","region":"r${Math.floor(n / queues) % regions}"}`,
  };
}

async function prepare(bed: TestBed, server: ServerProcess, print: (line: string) => void): Promise<Million> {
  const startMs = performance.now();
  const seconds = (): string => ((performance.now() - startMs) / 1000).toFixed(1);
  const filled = await bed.fill(server, jobs, { item });
  if (filled.completed !== jobs)
    throw new Error(`${filled.completed} of ${jobs} jobs could be added: ${filled.firstError}`);
  await bed.stream(server, { queue: "bench.done", jobs: finished, ms: 60_000 });
  print(`  ${jobs} jobs are in after ${seconds()} s`);
  await indexIdle(server);
  print(`  the view has seen them after ${seconds()} s`);
  const probe = new Probe(server.url);
  for (const queue of [...Array.from({ length: queues }, (_, q) => `bench.m${q}`), "bench.done"])
    await probe.ask({ verb: "POST", path: `/api/v1/queues/${queue}/text-index`, body: { enabled: true } });
  await cpuIdle(server);
  print(`  and their words after ${seconds()} s`);
  const ids: string[] = [];
  for (let q = 0; q < queues; q++) {
    const edges = [];
    for (const order of ["asc", "desc"])
      edges.push(await page(probe, { queue: `bench.m${q}`, state: ["pending"], limit: 1000, order }));
    const middle = new Date(
      (Date.parse(edges[0][0].created_at) + Date.parse(edges[1][0].created_at)) / 2,
    ).toISOString();
    edges.push(
      await page(probe, { queue: `bench.m${q}`, state: ["pending"], limit: 1000, order: "asc", created_after: middle }),
    );
    for (const edge of edges) ids.push(...edge.map((job) => job.id));
  }
  return { probe, server, ids };
}

async function page(probe: Probe, body: unknown): Promise<{ id: string; created_at: string }[]> {
  const { status, text } = await probe.ask({ verb: "POST", path: "/api/v1/jobs/search", body });
  if (status !== 200) throw new Error(`search: ${status} ${text}`);
  return (JSON.parse(text) as { jobs: { id: string; created_at: string }[] }).jobs;
}

/** Waits until words are indexed, which starts when the server has been idle for a while. */
async function cpuIdle(server: ServerProcess): Promise<void> {
  const spent = async (): Promise<number> => {
    const facts = await runtimeFacts(server.url);
    return ((facts?.cpu_user_ns ?? 0) + (facts?.cpu_sys_ns ?? 0)) / 1e6;
  };
  for (let idleChecks = 0, before = await spent(); idleChecks < 20; ) {
    await wait(200);
    const now = await spent();
    idleChecks = now - before < 20 ? idleChecks + 1 : 0;
    before = now;
  }
}

/** A pseudo-random number without relation to the order of jobs. */
function pick(n: number, of: number): number {
  return ((n * 2_654_435_761) % 4_294_967_296) % of;
}

function byQueueAndState(n: number): ProbeRequest {
  const pending = { queue: `bench.m${n % queues}`, state: ["pending"], order: n % 4 < 2 ? "asc" : "desc", limit: 50 };
  return search(n % 5 === 4 ? { queue: "bench.done", state: ["completed"], limit: 50 } : pending);
}
function byTag(n: number): ProbeRequest {
  const tenant = { tags: { tenant: `t${pick(n, tenants)}` }, limit: 50 };
  if (n % 3 === 0) return search(tenant);
  if (n % 3 === 1) return search({ ...tenant, state: ["pending"] });
  return search({ queue: `bench.m${n % queues}`, tags: { region: `r${pick(n, regions)}` }, limit: 50 });
}
function search(body: unknown): ProbeRequest {
  return { verb: "POST", path: "/api/v1/jobs/search", body };
}
function byWords(n: number): ProbeRequest {
  const job = pick(n, jobs);
  const words = /"words":"(\S+) (\S+) .* (u\S+)"/.exec(item(job).payload)!;
  const q = n % 3 === 0 ? words[1] : n % 3 === 1 ? `${words[1]} ${words[2]}` : words[3];
  return { verb: "GET", path: `/api/v1/search/fulltext?q=${encodeURIComponent(q)}` };
}
function byAbsentWords(n: number): ProbeRequest {
  return { verb: "GET", path: `/api/v1/search/fulltext?q=absent${n}` };
}
function counts(n: number): ProbeRequest {
  return { verb: "GET", path: n % 2 === 0 ? "/api/v1/queues" : `/api/v1/stats?queue=bench.m${n % queues}` };
}
function explain({ ids }: Million): (n: number) => ProbeRequest {
  return (n) => ({ verb: "GET", path: `/api/v1/jobs/${ids[pick(n, ids.length)]}/explain` });
}

function pageFault(response: ResponseBody): string | undefined {
  return response.jobs === undefined || response.jobs.length === 0 ? "a search found nothing" : undefined;
}
function resultFault(response: ResponseBody): string | undefined {
  return response.results === undefined || response.results.length === 0
    ? "a search for words found nothing"
    : undefined;
}
function noResultFault(response: ResponseBody): string | undefined {
  return response.results?.length === 0 ? undefined : "something was found that is not there";
}
function explainFault(response: ResponseBody): string | undefined {
  return typeof response.place === "number" && response.place > 0
    ? undefined
    : `no place: ${JSON.stringify(response).slice(0, 200)}`;
}

async function p99(
  on: Million,
  next: (n: number) => ProbeRequest,
  fault: (response: ResponseBody) => string | undefined,
  count = queries,
): Promise<Result> {
  const probed = await on.probe.run(count, next, fault);
  const trip = tripText(await on.probe.run(queries * 4, roundTrips.next, roundTrips.fault));
  return {
    value: inMs(probed, 99),
    errors: probed.errors,
    note: probed.firstError ?? `p50 ${inMs(probed, 50)} ms; ${trip}`,
  };
}

/**
 * As many warm-up requests as counted ones, because the first thousands of calls run code that is not compiled yet
 * (counts with 20,000 jobs, p99 of each 500: 4.9 ms, 2.8, 3.5, 2.1, 2.7, 1.7, 0.4, 0.9).
 */
async function beyondRoundTrip(
  on: Million,
  next: (n: number) => ProbeRequest,
  fault: (response: ResponseBody) => string | undefined,
): Promise<Result> {
  const count = queries * 4;
  const [probed, bare] = await on.probe.runBeside(count, [{ next, fault }, roundTrips], count);
  return {
    value: round(Math.max(0, inMs(probed, 99) - inMs(bare, 99))),
    errors: probed.errors + bare.errors,
    note:
      probed.firstError ??
      bare.firstError ??
      `p50 ${inMs(probed, 50)} ms, p99 ${inMs(probed, 99)} ms; ${tripText(bare)}`,
  };
}

/** The minimum cost of a response over HTTP on this machine. */
const roundTrips = { next: (): ProbeRequest => ({ verb: "GET", path: "/healthz" }), fault: (): undefined => undefined };

function tripText(bare: Probed): string {
  return `bare round trip p50 ${inMs(bare, 50)} ms, p99 ${inMs(bare, 99)} ms`;
}

function inMs(probed: Probed, p: number): number {
  return round(probed.latencies.percentileUs(p) / 1000);
}

/** Measures from the request to the end of the task. Prepares jobs that are not in the required state. */
async function bulkRun(on: Million, queue: string, action: "cancel" | "retry"): Promise<Result> {
  const [from, to] = action === "cancel" ? ["pending", "cancelled"] : ["cancelled", "pending"];
  if ((await countOf(on, queue, to)) > 0) await bulkTask(on, queue, to, action === "cancel" ? "retry" : "cancel");
  await indexIdle(on.server);
  await cpuIdle(on.server);
  const expected = await countOf(on, queue, from);
  const startMs = performance.now();
  const affected = await bulkTask(on, queue, from, action);
  const elapsedMs = performance.now() - startMs;
  const missing = (jobs / queues !== expected ? 1 : 0) + expected - affected;
  return {
    value: Math.round((affected * 1000) / elapsedMs),
    errors: missing,
    note:
      missing > 0
        ? `${affected} of ${expected} jobs were changed`
        : `${affected} jobs in ${(elapsedMs / 1000).toFixed(1)} s`,
  };
}

async function bulkTask({ probe }: Million, queue: string, state: string, action: string): Promise<number> {
  const body = { action, filter: { queue, state: [state] }, async: true };
  const begun = await probe.ask({ verb: "POST", path: "/api/v1/jobs/bulk", body });
  const id = (JSON.parse(begun.text) as { bulk_operation_id?: string }).bulk_operation_id;
  if (id === undefined) throw new Error(`bulk: ${begun.status} ${begun.text}`);
  for (;;) {
    await wait(20);
    const { text } = await probe.ask({ verb: "GET", path: `/api/v1/bulk/${id}` });
    const task = JSON.parse(text) as { status: string; affected: number };
    if (task.status !== "running" && task.status !== "queued") return Number(task.affected);
  }
}

async function countOf({ probe, server }: Million, queue: string, state: string): Promise<number> {
  await indexIdle(server);
  const { text } = await probe.ask({ ...search({ queue, state: [state], limit: 1 }) });
  return (JSON.parse(text) as { total: number }).total;
}
