// Judges a sequence by five rules. It sees only what users see: responses, the output of commands, and files.
//
// kept      Once a restore of a bucket has a job, every later restore has it, unless a takeover went back in time.
// single    A bucket is one history. Every server that accepts jobs with its URL has all jobs that a restore had, and all
//           those servers are one cluster, which means that each has the jobs that the others accept. A cluster's only
//           member is also one cluster with the servers in its --join. A single server obeys from its first request on.
//           Others, such as a replaced owner, get `patienceMs` to notice, from the time when the bucket works.
// healthy   If the doctor calls the backup healthy, a restore has every job that was acknowledged before the lag.
// refusal   A refused start changes neither its directory nor a bucket, and the commands in its error work. There is one
//           exception: a server learns that it was rolled back only by opening its log, which begins a new Raft term.
// names     Work that is created again has its old key. After a restore, event numbers and fences are above all earlier ones.
import type { Rest } from "../../../server/test/rest.js";
import { call, run, suspendAt, writeSteps } from "../../../server/test/step-updates.js";
import { type Disk, type Machine, type Program, patienceMs, type Site, within } from "./site.js";

export type Rule = "kept" | "single" | "healthy" | "refusal" | "names";

export class Violation extends Error {
  constructor(
    readonly rule: Rule,
    message: string,
  ) {
    super(`The rule "${rule}" is broken: ${message}`);
  }
}

/** Resolves to the body of a successful response. A server may stop or lose its majority at any time. */
async function ask(request: ReturnType<Rest["get"]>) {
  const timer = setTimeout(request.abort, 5000);
  const response = await request.catch(() => undefined).finally(() => clearTimeout(timer));
  return response && response.status < 300 ? response.json : undefined;
}

/** Resolves to the jobs of which a server says that it does not have them. */
async function missingOn({ rest }: Machine, jobs: readonly string[]): Promise<string[]> {
  const responses = await Promise.all(jobs.map((id) => rest.get(`jobs/${id}`).catch(() => undefined)));
  return jobs.filter((_, i) => responses[i]?.status === 404);
}

const isAlone = async ({ rest }: Machine) => (await ask(rest.get("cluster/status")))?.nodes.length === 1;

export class Oracle {
  /** The jobs that a restore of each bucket must have. */
  readonly restorable = new Map<string, string[]>();
  /** When each job was acknowledged. */
  private readonly ackedMs = new Map<string, number>();
  private readonly givenUp: { bucket: string; fromMs: number; toMs: number }[] = [];
  /** The child job that first charged each order, and the key of its step. */
  private readonly charges = new Map<string, { child: string; key: string }>();
  private lastEvent = 0;
  private lastFence = 0;

  constructor(
    private readonly site: Site,
    private readonly count: (outcome: string) => void,
  ) {}

  /** Returns what a directory must be like that has just been restored with these jobs. */
  async promiseOfRestore(jobs: readonly string[] = []): Promise<Disk["restored"]> {
    // The running servers use positions that the restored data cannot know.
    await Promise.all(this.site.machines.map((machine) => this.enqueue(machine)));
    return { jobs, lastEvent: this.lastEvent, lastFence: this.lastFence };
  }

  /** Notes that a takeover has chosen to do without the jobs from this time until now. */
  giveUp(bucket: string, fromMs: number): void {
    this.givenUp.push({ bucket, fromMs, toMs: Date.now() });
    this.expectRestorable(bucket, this.restorable.get(bucket) ?? []);
  }

  private expectRestorable(bucket: string, jobs: string[]): void {
    const periods = this.givenUp.filter((period) => period.bucket === bucket);
    const isKept = (ms: number) => periods.every(({ fromMs, toMs }) => ms < fromMs || ms > toMs);
    this.restorable.set(
      bucket,
      jobs.filter((id) => isKept(this.ackedMs.get(id)!)),
    );
  }

  /** Resolves to the ID of a new job, or to undefined if the server does not accept it. */
  async enqueue(machine: Machine, queue = "probes"): Promise<string | undefined> {
    const { name, rest, disk, isUp } = machine;
    const id = isUp ? (await ask(rest.post("enqueue", { queue })))?.job_id : undefined;
    if (id === undefined) return undefined;
    // Two clusters can make the same ID in the same millisecond, and would then look like one.
    if (this.ackedMs.has(id)) return await this.enqueue(machine, queue);
    this.ackedMs.set(id, Date.now());
    const page = await ask(rest.get(`cluster/events?job_ids=${id}&types=enqueued`));
    const seq = Number(page?.events.find((event: { job_id?: string }) => event.job_id === id)?.seq ?? 0);
    this.lastEvent = Math.max(this.lastEvent, seq);
    if (disk.restored && seq > 0) {
      const { lastEvent } = disk.restored;
      const resumed = await ask(rest.get(`cluster/events?job_ids=${id}&after_seq=${lastEvent}`));
      if (seq <= lastEvent || resumed?.events.length === 0)
        throw new Violation("names", `a client at event ${lastEvent} misses the new event ${seq} of ${name}`);
      this.count("a cursor survives a restore");
    }
    return id;
  }

  /** Runs all orders. Each calls a child job, whose step charges a card. */
  async work({ name, rest, disk }: Machine): Promise<void> {
    const queues = ["orders", "charges"];
    const hasWork = (queue: { name: string; pending: number }) => queues.includes(queue.name) && queue.pending > 0;
    while ((await ask(rest.get("queues")))?.some(hasWork)) {
      const job = await ask(rest.post("fetch", { queues, worker_id: "worker" }));
      if (job?.job_id === undefined) return;
      const { job_id, fence } = job;
      if (fence <= (disk.restored?.lastFence ?? 0)) throw new Violation("names", `${name} reuses the fence ${fence}`);
      this.lastFence = Math.max(this.lastFence, fence);
      const steps = async () => (await ask(rest.get(`jobs/${job_id}/steps`)))?.steps ?? [];
      if (job.queue === "orders" && (await steps()).length === 0) {
        await suspendAt(rest, job, call("pay", { queue: "charges", payload: { order: job_id } })).catch(() => {});
        continue;
      }
      if (job.queue === "charges") {
        await writeSteps(rest, job, { start: [run("charge")] }).catch(() => {});
        for (const { key } of await steps()) this.charge(job.payload.order, job_id, key);
        await writeSteps(rest, job, { finish: [{ name: "charge", run: 1 }] }).catch(() => {});
      }
      await ask(rest.post(`ack/${job_id}`, { fence }));
    }
  }

  private charge(order: string, child: string, key: string): void {
    for (const [other, first] of this.charges)
      if ((other === order) !== (first.key === key))
        throw new Violation("names", `${order} was charged with the key ${key}, and ${other} with ${first.key}`);
    if (!this.charges.has(order)) this.charges.set(order, { child, key });
    else if (this.charges.get(order)!.child !== child) this.count("a child is created again");
  }

  /** Restores a copy of the bucket as it is now. `promised` are the jobs for which the doctor has just vouched. */
  async checkKept(bucket: string, promised: readonly string[] = []): Promise<void> {
    const { site } = this;
    const inspector = site.machines.at(-1)!;
    site.buckets.copy(bucket, `${site.folder}/bucket`);
    inspector.replaceDisk();
    const restore = await site.run(`corvo restore file://${site.folder}/bucket --data-dir ${inspector.name}`);
    const found: string[] = [];
    if (restore.code === 0) {
      const server = site.spawnServer(inspector, { others: "--inspect" });
      if (!(await within(patienceMs, () => inspector.isUp))) throw new Violation("kept", "a restore does not start");
      for (const id of this.ackedMs.keys()) if ((await inspector.rest.get(`jobs/${id}`)).status === 200) found.push(id);
      await server.end("SIGKILL");
    }
    site.note(`(a restore of ${bucket} has ${found.length} jobs: ${restore.output.trim()})`);
    const lacking = promised.filter((id) => !found.includes(id));
    if (lacking.length > 0) throw new Violation("healthy", `a restore of ${bucket} lacks ${lacking}`);
    const lost = this.restorable.get(bucket)?.filter((id) => !found.includes(id)) ?? [];
    if (lost.length > 0) throw new Violation("kept", `a restore of ${bucket} no longer has ${lost}`);
    this.expectRestorable(bucket, found);
  }

  /** Waits until the backup claims to have every job so far, or reports a problem, and then asks the doctor. */
  async checkHealthy(machine: Machine): Promise<void> {
    const { site } = this;
    const { name, rest, url, flags } = machine;
    const [bucket, sinceMs] = [flags.bucket!, Date.now()];
    // A cluster's leader uploads nothing if it was started without the bucket.
    const isUploaded =
      (await isAlone(machine)) || site.machines.every((one) => !one.isUp || one.flags.bucket === bucket);
    const mustCatchUp = isUploaded && !site.buckets.faults.has(bucket);
    const isSettled = await within(patienceMs, async () => {
      const askedMs = Date.now();
      const nodes = (await ask(rest.get("cluster/status")))?.nodes;
      const backup = nodes?.find(({ self }: { self?: boolean }) => self).continuous_backup;
      if (backup?.problem) return !mustCatchUp || !(await this.enqueue(machine));
      // The doctor rounds the lag up to whole seconds.
      return backup === undefined || askedMs - 1000 * Math.ceil((backup.lag_ms ?? 0) / 1000) > sinceMs;
    });
    if (!isSettled) throw new Violation("healthy", `the backup of ${name} does not catch up`);

    const jobs = [...this.ackedMs.keys()];
    const foreign = await missingOn(machine, jobs);
    const askedMs = Date.now();
    const { output } = await site.run(`corvo doctor --server ${url}`);
    const [line, verdict, seconds = 0] = /^(\w+) +backup (?:.* (\d+)s behind)?.*/m.exec(output) ?? [];
    site.note(`corvo doctor on ${name}: ${line}`);
    this.count(`the doctor says ${verdict}`);
    if (verdict !== "ok") return;
    const isPromised = (id: string) =>
      !foreign.includes(id) && this.ackedMs.get(id)! < askedMs - 1000 * Number(seconds);
    await this.checkKept(bucket, jobs.filter(isPromised));
  }

  /** Checks a server that has just become ready. */
  async checkStarted(machine: Machine): Promise<void> {
    if (!(await isAlone(machine)) || !(await this.enqueue(machine))) return;
    const lost = await missingOn(machine, machine.disk.restored?.jobs ?? []);
    if (lost.length > 0) throw new Violation("kept", `${machine.name} serves a restore that lacks ${lost}`);
    const fork = await this.findFork(machine);
    if (fork) throw new Violation("single", fork);
  }

  async checkSingle(): Promise<void> {
    let split: string | undefined;
    if (!(await within(patienceMs, async () => !(split = await this.findSplit()))))
      throw new Violation("single", split!);
  }

  private workingBucketOf({ flags: { bucket } }: Machine): string | undefined {
    return bucket && !this.site.buckets.faults.has(bucket) ? bucket : undefined;
  }

  private async findFork(machine: Machine): Promise<string | undefined> {
    const bucket = this.workingBucketOf(machine);
    const lost = await missingOn(machine, (bucket && this.restorable.get(bucket)) || []);
    return lost.length > 0 ? `${machine.name} accepts jobs for ${bucket}, but lacks ${lost}` : undefined;
  }

  private async findSplit(): Promise<string | undefined> {
    const { machines } = this.site;
    const probes = await Promise.all(machines.map((machine) => this.enqueue(machine)));
    const serving = machines.filter((_, i) => probes[i]);
    for (const one of serving) {
      const fork = await this.findFork(one);
      if (fork) return fork;
      for (const other of serving.filter((machine) => machine !== one)) {
        const sharesBucket = other.flags.bucket !== undefined && other.flags.bucket === this.workingBucketOf(one);
        const isTied = sharesBucket || (one.flags.join?.includes(other) && (await isAlone(one)));
        if (isTied && (await missingOn(one, [probes[machines.indexOf(other)]!])).length > 0)
          return `${one.name} and ${other.name} accept jobs as two clusters`;
      }
    }
    return undefined;
  }

  checkRefused(machine: Machine, server: Program, filesBefore: string[]): void {
    if (this.site.buckets.writers.has(server.accessKey)) throw new Violation("refusal", "it has written to the bucket");
    if (server.output.includes("could not be counted")) throw new Violation("refusal", "it does not count the jobs");
    if (server.output.includes("was rolled back or copied")) return;
    const files = machine.files();
    const changed = [...files, ...filesBefore].filter((file) => files.includes(file) !== filesBefore.includes(file));
    if (changed.length > 0) throw new Violation("refusal", `${machine.name} has changed ${changed}`);
  }
}
