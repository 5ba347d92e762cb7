import { randomUUID } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { reasons } from "@corvo/protocol";
import { freePort } from "../../packages/bench/src/free-port.js";
import { proving } from "../../tools/scale.js";
import { type Bed, dayMs } from "./bed.js";
import type { Case, Step } from "./case.js";
import { Deployment } from "./deployment.js";
import { adminKey } from "./dev-servers.js";
import { type Answer, type Driver, type Failure, ProcessDriver } from "./driver.js";
import { OtherServer } from "./other-server.js";
import { OutputPage } from "./output-page.js";
import { stepVerbs } from "./play-steps.js";
import type { ProxyOptions } from "./real-proxies.js";
import { difference, filled, type Scope } from "./values.js";

type Args = Record<string, unknown>;
type Made = Record<string, unknown>;

/** How long a step waits for something that must happen. The limit only ends a case that fails. */
let waitMsMax = 60_000;
/** How long a fetch waits for a job that is already there. Only a busy machine needs this. */
const fetchMs = 10_000;
let played = 0;

/** Lets cases fail sooner, which saves time while you work on one. */
export function setPatience(seconds: number): void {
  waitMsMax = seconds * 1000;
}

/** Verbs of the runner, which no driver knows. */
const own: Record<string, (player: Player, args: Args) => Promise<unknown>> = {
  ...stepVerbs,
  /** Moves the server's clock. Workers are only waited for with `settle: true`. */
  advance: ({ bed, scope }, { ms, value = ms, less = 0, settle = false }) =>
    bed.advance(Number(value) - Number(less), settle === true).then((nowMs) => (scope.nowMs = nowMs)),
  /** Moves the clock to the next midnight, so that daily budgets do not reset during the case. */
  nextDay: (player) => own.advance(player, { ms: dayMs - (player.scope.nowMs % dayMs) }),
  /** `[{ label, outcomes }]`: for each outcome in turn, waits until a program waits at the label, and gives it that outcome. */
  async outcomes(player, { value }) {
    for (const { label, outcomes } of value as { label: string; outcomes: unknown[] }[])
      for (const outcome of outcomes) {
        const { run } = await player.driver.event({ event: "waiting", label }, player.limitMs);
        await player.must("finish", { run, outcome });
      }
  },
  /** `{ id, token }`: opens a page that follows the job's output. */
  async browse(player, { id, token }) {
    player.page = await OutputPage.open(player.bed, String(id), String(token));
  },
  /** Returns the base URL of the leader's REST API. A follower's virtual clock stands still, so nothing expires there. */
  leaderApi: async ({ bed }) => (bed.isCluster ? (await bed.roles()).leader : bed).apiUrl,
  /** Returns what that page shows. */
  page: async ({ page }) => page?.shown,
  /** Waits for an event of the driver. */
  async event({ driver, workers, limitMs }, wanted) {
    const event = await driver.event(wanted, limitMs);
    if (event.event === "stopped") workers.delete(String(event.worker));
    return event;
  },
  /** Takes all events that fit and have arrived so far, and returns their `count`. */
  taken: async ({ process }, wanted) => ({ count: process.takeAll(wanted).length }),
  /** Waits for this many handlers to start, and counts their jobs by `queues` and by `groups`. */
  async starts({ driver, limitMs }, { value }) {
    const jobs: Made[] = [];
    while (jobs.length < Number(value)) jobs.push((await driver.event({ event: "started" }, limitMs)).job as Made);
    return tally(jobs);
  },
  /**
   * `{ queues, times }`: acts as one worker with one slot for each queue, until that many jobs have started in total.
   * Counts the jobs as `starts` does.
   */
  async cycle(player, { queues, times }) {
    const jobs: Made[] = [];
    const work = async (queue: string) => {
      while (jobs.length < Number(times)) {
        const [job] = (await player.must("fetch", { queues: [queue], waitMs: fetchMs })).jobs as Made[];
        if (!job) throw new Error(`${queue} got no job after ${jobs.length} starts`);
        jobs.push(job);
        await player.must("ack", { id: job.id, fence: job.fence });
      }
    };
    await Promise.all((queues as string[]).map(work));
    return tally(jobs.slice(0, Number(times)));
  },
  /** `{ queue, count, flow }`: adds jobs with the payloads 0, 1 and so on through REST, and returns their `ids`. */
  async flood({ bed }, { queue, count, flow }) {
    const ids: string[] = [];
    while (ids.length < Number(count)) {
      const length = Math.min(5_000, Number(count) - ids.length);
      const jobs = Array.from({ length }, (_, i) => ({ queue, payload: ids.length + i, flow }));
      const response = await bed.call("POST", "enqueue/batch", { jobs });
      if (!response.ok) throw new Error(`the jobs were rejected: ${await response.text()}`);
      ids.push(...((await response.json()) as { job_ids: string[] }).job_ids);
    }
    return { ids };
  },
  /** `{ verb, … }`: makes a call, and returns its `result` and how many log `entries` the servers wrote meanwhile. */
  async logged(player, { verb, ...args }) {
    const before = await player.bed.metric("corvo_log_entries_total");
    const result = await player.must(String(verb), args);
    return { result, entries: (await player.bed.metric("corvo_log_entries_total")) - before };
  },
  /** Waits in real time, where a thing must not happen. */
  pause: (_, { value }) => sleep(Number(value)),
  /** Waits until a heartbeat has renewed a lease for `forMs` since the clock was moved. The driver is not asked. */
  renewed: ({ bed, scope }, { id, forMs }) =>
    until("the lease is not renewed", async () => (await bed.leaseEndMs(String(id))) === scope.nowMs + Number(forMs)),
  /** Waits until a queue has a pending job. The driver is not asked. */
  stored: ({ bed }, { queue }) => until("no job is stored", async () => (await bed.pending(String(queue))) > 0),
  /** `{ id, name, state }`: waits until a job has a step with this name and state. The driver is not asked. */
  recorded: ({ bed }, { id, name, state }) =>
    until(`the step ${name} is not ${state}`, async () => {
      const { steps } = (await (await bed.call("GET", `jobs/${id}/steps`)).json()) as { steps?: Made[] };
      return steps?.some((step) => step.name === name && step.state === state) === true;
    }),
  /** Waits until the server has noticed the end of all fetches. */
  noFetchWaits: ({ bed }) => until("a fetch still waits", async () => (await bed.metric("corvo_fetch_waiters")) === 0),
  /**
   * `{ queue }`, whose handler echoes: waits until the only worker has one fetch waiting, which it has sent on a stream.
   * Its first fetches may be plain calls, so it gets jobs until one of them has arrived without such a call.
   */
  async streamedFetchWaits({ bed, driver, limitMs }, { queue }) {
    const plainFetches = async () => (await bed.metrics())("corvo_http_requests_total", "/Fetch");
    const fetchWaits = () => until("no fetch waits", async () => (await bed.metric("corvo_fetch_waiters")) === 1);
    await until("the worker opens no stream", async () => {
      await fetchWaits();
      const before = await plainFetches();
      const acked = driver.event({ event: "told", type: "acked" }, limitMs);
      await Promise.all([acked, bed.call("POST", "enqueue", { queue, payload: {} }).then((answer) => answer.text())]);
      return (await plainFetches()) === before;
    });
    await fetchWaits();
  },
  /** Returns the `value` of the metric `name`, summed over all nodes. */
  metric: async ({ bed }, { name }) => ({ value: await bed.metric(String(name)) }),
  /** Begins to count what the servers receive. */
  count: async (player) => void (player.countedFrom = await traffic(player.bed)),
  /** Returns the `frames`, HTTP `requests`, `reads` of jobs and `callFrames` that the servers have received since `count`. */
  counted: ({ bed, countedFrom }) => traffic(bed, countedFrom),
  /** `{ path, body }`: a REST call that bypasses the SDK. It returns the response as `text` and as `json`. */
  async rest({ bed }, { path, body }) {
    const text = await (await bed.call(body === undefined ? "GET" : "POST", String(path), body)).text();
    return { text, json: JSON.parse(text) };
  },
  /** Returns an `address` of this machine whose port is free. */
  freeAddress: async () => ({ address: `127.0.0.1:${await freePort()}` }),
  /** Returns the `status` and `text` with which a URL answers, or the status 0 if it does not. */
  get: (_, { value }) =>
    fetch(String(value)).then(
      async (response) => ({ status: response.status, text: await response.text() }),
      () => ({ status: 0 }),
    ),
  /** Starts a real proxy with the options of `real-proxies.ts`. Returns its `url` and, with TLS, its `certificate`. */
  proxy: ({ deployment }, options) => deployment.startProxy(options as unknown as ProxyOptions),
  /** `reload` or `restart`: what happens to the proxy. */
  disturbProxy: async ({ deployment }, { value }) => deployment.proxy?.[value as "reload" | "restart"](),
  /** Moves the server to a loopback address. Returns its `port` there, and a `name` for that address. */
  serveAt: ({ deployment }, { value }) => deployment.serveAt(String(value)),
  /** `{ env, pid1, resolves }`: the following steps use a new driver process, which has no client yet. */
  async process(player, options) {
    player.driver = await player.deployment.startProcess(player.process, options);
  },
  /** Sends a signal to that process. */
  signal: async ({ process }, { value }) => process.signal(value as NodeJS.Signals),
  /** Waits for the end of that process and returns its exit `status`. The following steps use the usual driver again. */
  async exited(player) {
    const status = await limited(player.process.exit, player.limitMs, "the process is still running");
    player.driver = player.usualDriver;
    return { status };
  },
  /** `true` stops the servers' processes with SIGSTOP, and `false` lets them continue. */
  freeze: async ({ bed }, { value }) => bed.freeze(value === true),
  /** Ends what `block` has begun. */
  unblock: async (player) => player.unblock(),
  /** What the network does from now on; see `proxy.ts`. */
  net: async ({ bed }, args) => bed.setWeather(args),
  /** Fails unless an answer has come twice during this case. */
  async duplicated({ bed, duplicatesBefore }) {
    if (bed.duplicates === duplicatesBefore) throw new Error("no answer has come twice");
  },
  /** Kills the leader of the cases' namespace. It stays away until the case is over. */
  killLeader: async ({ bed }) => (await bed.roles()).leader.stop("SIGKILL"),
  /** Returns the `url` of a node that does not lead the cases' namespace. */
  follower: async ({ bed }) => ({ url: (await bed.roles()).follower.net.url }),
  /** Makes the leader's URL one that `refuses` connections, `hangs`, or leads to `another server`. */
  async leaderUrl(player, { value }) {
    const { net } = (await player.bed.roles()).leader;
    if (value !== "another server") return net.set(value === "hangs" ? { halfOpen: true } : { down: true });
    player.otherServer = new OtherServer();
    net.set({ divertTo: await player.otherServer.listen() });
  },
  /** Returns the methods that the other server has `received`. */
  otherServer: async ({ otherServer }) => ({ received: [...(otherServer?.received ?? [])] }),
  /**
   * `{ verb, … }`: makes a call that must succeed, and returns its traffic as for `counted`. `forwarded` is true if the
   * driver sent anything to the follower meanwhile. The server's metric would miss frames on a stream that is already open.
   */
  async route(player, { verb, ...args }) {
    const before = await traffic(player.bed);
    const followerBytes = await player.bed.bytesSentToFollower();
    await player.must(String(verb), args);
    const forwarded = (await player.bed.bytesSentToFollower()) > followerBytes;
    return { ...(await traffic(player.bed, before)), forwarded };
  },
  /** `{ role, is, queues }`: an API key that is `valid`, `disabled`, `expired`, `unknown` or `missing`, with a queue scope. */
  async key({ bed }, { role, is = "valid", queues }) {
    if (is === "missing") return null;
    // The same text in each case: the server blocks an address that sends many different wrong keys.
    const key = `conformance-${role}-${queues ?? is}`;
    const queue_scope = queues as string | undefined;
    const expires_at = is === "expired" ? "2001-01-01T00:00:00Z" : undefined;
    if (is !== "unknown")
      await bed.setKey({ name: key, key, role: String(role), enabled: is !== "disabled", expires_at, queue_scope });
    return key;
  },
  /** Sends a request and goes on without its answer. A later step `answer` waits for that. */
  begin: async (player, args) => player.begin(args),
  /** Begins `finished` for each of these IDs at once. The `answer` says how many jobs are `cancelled`. */
  async beginWaits(player, { value }) {
    const waits = (value as string[]).map((id) => player.must("finished", { id }));
    const count = (jobs: Made[]) => ({
      result: { cancelled: jobs.filter(({ state }) => state === "cancelled").length },
    });
    player.begun.push(Promise.all(waits).then(count));
  },
  /** Adds a job and brings it into a state. */
  make: (player, args) => player.make(args),
};

function tally(jobs: readonly Made[]): Record<"queues" | "groups", Record<string, number>> {
  const counts = (names: unknown[]) =>
    Object.fromEntries([...Map.groupBy(names, String)].map(([name, all]) => [name, all.length]));
  return {
    queues: counts(jobs.map(({ queue }) => queue)),
    groups: counts(jobs.map(({ flow }) => (flow as Made | undefined)?.group)),
  };
}

type Traffic = Record<"frames" | "requests" | "reads" | "callFrames", number>;

/** Returns what the servers have received since an earlier result. Only finished RPCs count as requests. */
async function traffic(bed: Bed, since?: Traffic): Promise<Traffic> {
  const sum = await bed.metrics();
  return {
    frames: sum("corvo_lifecycle_frames_total") - (since?.frames ?? 0),
    requests: sum("corvo_http_requests_total", "/corvo.v1.") - (since?.requests ?? 0),
    reads: sum("corvo_http_requests_total", '/GetJob"') - (since?.reads ?? 0),
    callFrames: sum("corvo_call_frames_total") - (since?.callFrames ?? 0),
  };
}

function limited<T>(promise: Promise<T>, limitMs: number, otherwise: string): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`${otherwise} after ${limitMs} ms`)), limitMs);
    promise.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

async function until(otherwise: string, holds: () => Promise<boolean>): Promise<void> {
  for (const untilMs = performance.now() + waitMsMax; !(await holds()); await sleep(10))
    if (performance.now() > untilMs) throw new Error(otherwise);
}

export const ownVerbs: ReadonlySet<string> = new Set([...Object.keys(own), "do", "answer"]);

/** Plays a case with a driver. Returns why it failed; undefined: everything was as expected. */
export async function play(one: Case, driver: Driver, bed: Bed): Promise<string | undefined> {
  const prefix = `c${++played}-`;
  const names = new Set<string>();
  const scope: Scope = {
    // The reason for which an ack, a release or a commit of an unknown job is rejected, with any number of shards. A tenant
    // gets the same reason as for a finished job, so that it cannot learn when another tenant's job ends.
    values: { unknownClaim: bed.namespace === undefined ? "NOT_FOUND" : "WRONG_STATE" },
    nowMs: await bed.advance(0, false),
    // Large numbers test the server and not the driver, so one driver is enough.
    isLarge: proving && driver.name === "rest http/1.1",
    own(name) {
      names.add(prefix + name);
      return prefix + name;
    },
  };
  for (const [name, value] of Object.entries(one.given)) scope.values[name] = filled(value, scope);
  const player = new Player(driver, bed, scope);
  driver.forget();
  let at = 0;
  try {
    for (const step of one.steps) {
      at++;
      const why = await player.run(step);
      if (why !== undefined) return `step ${at}, ${step.verb}: ${why.replace(/x{100,}/g, "x…").slice(0, 3000)}`;
    }
    return undefined;
  } catch (thrown) {
    return `step ${at}: ${(thrown as Error).message}`;
  } finally {
    bed.freeze(false);
    bed.setWeather({});
    await player.end();
    await bed.clean([...[...names].map((name) => `queues/${name}`), ...player.made]);
  }
}

export class Player {
  /** The driver that gets the next step. */
  driver: Driver;
  readonly deployment: Deployment;
  /** How long the current step may take. */
  limitMs = waitMsMax;
  countedFrom: Traffic | undefined;
  /** The usual driver's workers that have not stopped yet. */
  readonly workers = new Set<string>();
  /** Whether this case has given the main client a codec, which later cases must not have. */
  private hasCodec = false;
  /** The clients that this case has connected in the usual driver. */
  private readonly clients = new Set<string>();
  /** Paths of what does not end with its queue. */
  readonly made = new Set<string>();
  /** The schedule sets that the case's workers have declared. */
  private readonly scheduleSets = new Set<string>();
  readonly duplicatesBefore: number;
  otherServer: OtherServer | undefined;
  page: OutputPage | undefined;
  /** The requests whose answers no step has taken yet. */
  readonly begun: Promise<Answer>[] = [];
  /** A handler blocks as long as this file exists: a blocked driver reads no requests. */
  private readonly blocking = join(tmpdir(), `corvo-block-${randomUUID()}`);

  constructor(
    readonly usualDriver: Driver,
    readonly bed: Bed,
    readonly scope: Scope,
  ) {
    this.driver = usualDriver;
    this.deployment = new Deployment(bed);
    this.duplicatesBefore = bed.duplicates;
  }

  get process(): ProcessDriver {
    if (this.driver instanceof ProcessDriver) return this.driver;
    throw new Error(`${this.driver.name} is not a process`);
  }

  async run(step: Step): Promise<string | undefined> {
    this.limitMs = step.withinMs ?? waitMsMax;
    const untilMs = performance.now() + this.limitMs;
    for (;;) {
      const why = await this.once(step);
      if (why === undefined || !step.eventually || performance.now() > untilMs) return why;
      await sleep(10);
    }
  }

  private async once(step: Step): Promise<string | undefined> {
    const { as, gives, fails } = step;
    const given = filled(step.args, this.scope);
    const args = (typeof given === "object" && !Array.isArray(given) ? (given ?? {}) : { value: given }) as Args;
    if (step.verb === "fetch" && !expectsNothing(gives)) args.waitMs = fetchMs;
    const runner = own[step.verb];
    const answer = runner
      ? { result: await runner(this, args) }
      : await limited(this.request(step.verb, args), 2 * waitMsMax, `${step.verb} has no answer`);
    if ("error" in answer) {
      if (!fails) return `refused: ${JSON.stringify(answer.error)}`;
      const wrong = wrongFailure(answer.error, this.reasonsOf(fails));
      return wrong ?? (fails.message === undefined ? undefined : difference(answer.error.message, fails.message));
    }
    if (fails) return `accepted with ${JSON.stringify(answer.result)}, not refused as ${fails.reason}`;
    if (as !== undefined) this.scope.values[as] = answer.result;
    return gives === undefined ? undefined : difference(answer.result, filled(gives, this.scope));
  }

  /** Reasons can be values of the row, with alternatives after them. */
  private reasonsOf({ reason, field }: NonNullable<Step["fails"]>): { reason: string; field?: string } {
    const all = reason.split("|").map((one) => filled(one, this.scope));
    return { reason: all.join("|"), field: (filled(field, this.scope) ?? undefined) as string | undefined };
  }

  /** `{ verb, … }`, as for `do`. */
  begin(args: Args): void {
    this.begun.push(this.request("do", args));
  }

  async request(verb: string, args: Args): Promise<Answer> {
    if (verb === "answer") return this.begun.pop() ?? Promise.reject(new Error("no request has begun"));
    if (verb === "do") {
      // A case that runs with several verbs gives all of them the same arguments, but only `fail` takes an error.
      const { verb: named, error, ...more } = args;
      return this.request(String(named), named === "fail" && error !== undefined ? { ...more, error } : more);
    }
    if (verb === "schedules.put") this.made.add(`schedules/${args.name}`);
    if (verb === "budgets.set") this.made.add(`budgets/queue/${args.queue}`);
    if (verb === "connect") {
      const { apiKey = adminKey } = args; // null: none
      if (this.driver === this.usualDriver && args.client !== undefined) this.clients.add(String(args.client));
      this.hasCodec ||= args.codec !== undefined;
      return this.driver.request(verb, { url: this.bed.url, ...args, apiKey: apiKey ?? undefined });
    }
    if (verb === "block") {
      writeFileSync(this.blocking, "");
      return this.driver.request(verb, { ...args, file: this.blocking });
    }
    if (verb === "work") {
      const options: Args = { shutdownSignals: false, shutdownTimeoutMs: 100, ...(args.options as object) };
      if (options.scheduleSet !== undefined) this.scheduleSets.add(String(options.scheduleSet));
      const answer = await this.driver.request(verb, { ...args, options });
      if (!("error" in answer) && this.driver === this.usualDriver) this.workers.add(String(args.worker));
      return answer;
    }
    return this.driver.request(verb, args);
  }

  /** `{ queue, is, options, payload }`: a job in the state `is`. */
  async make({ queue, is, options = {}, payload = {} }: Args): Promise<Made> {
    const later = is === "scheduled" ? { scheduledAt: new Date(this.scope.nowMs + 3_600_000).toISOString() } : {};
    const once = is === "dead" ? { maxAttempts: 1 } : {};
    const made = await this.must("enqueue", { queue, payload, options: { ...later, ...once, ...(options as object) } });
    const id = made.id;
    if (is === "held" || is === "cancelled") await this.must(is === "held" ? "hold" : "cancel", { id });
    if (!["active", "retrying", "dead", "completed"].includes(String(is))) return made;
    const { jobs } = await this.must("fetch", { queues: [queue], waitMs: fetchMs, workerId: "w1" });
    const [job] = jobs as Made[];
    if (job?.id !== id) throw new Error(`the fetch for a job that is ${String(is)} gave ${JSON.stringify(jobs)}`);
    const { fence } = job;
    if (is === "retrying" || is === "dead") await this.must("fail", { id, fence, error: "no" });
    if (is === "completed") await this.must("ack", { id, fence, result: 1 });
    return { ...made, ...job };
  }

  async must(verb: string, args: Args): Promise<Made> {
    const answer = await this.driver.request(verb, args);
    if ("error" in answer) throw new Error(`${verb} was refused: ${JSON.stringify(answer.error)}`);
    return (answer.result ?? {}) as Made;
  }

  unblock(): void {
    rmSync(this.blocking, { force: true });
  }

  async stopWorkers(): Promise<void> {
    for (const worker of this.workers) {
      await this.usualDriver.request("stop", { worker });
      await this.usualDriver.event({ event: "stopped", worker }, waitMsMax).catch(() => {});
    }
    this.workers.clear();
  }

  /** Stops the workers, declared schedules, clients, proxies and processes of the case. */
  async end(): Promise<void> {
    this.unblock();
    this.otherServer?.close();
    this.page?.close();
    await this.stopWorkers();
    for (const name of this.scheduleSets) await this.bed.emptyScheduleSet(name);
    for (const client of this.clients) if (client !== "main") await this.usualDriver.request("close", { client });
    if (this.hasCodec) await this.request("connect", {});
    await this.deployment.close();
  }
}

/** Whether a fetch must come back without a job, and so must not wait for one. */
function expectsNothing(gives: Step["gives"]): boolean {
  const jobs = (gives as { jobs?: unknown } | undefined)?.jobs;
  return Array.isArray(jobs) && jobs.length === 0;
}

/** `wanted.reason` has alternatives with `|`. REST has a status and a code of its own for each reason. */
function wrongFailure(got: Failure, wanted: { reason: string; field?: string }): string | undefined {
  const known = wanted.reason.split("|");
  const right = known.some((reason) =>
    got.status === undefined
      ? got.reason === reason
      : (reasons[reason as keyof typeof reasons]?.status ?? 400) === got.status ||
        (got.status === 400 && refusedJob(reason)),
  );
  if (!right) return `refused with ${JSON.stringify(got)}, not as ${wanted.reason}`;
  // REST names fields in its sentences; a refusal of the SDK itself has none.
  if (wanted.field === undefined || got.status !== undefined || got.reason === "INVALID_ARGUMENT") return undefined;
  return got.field === wanted.field ? undefined : `the field is ${got.field}, not ${wanted.field}`;
}

/** As in Corvo v0.3, REST says 400 for acks, fails and releases of jobs that are not there or not active. */
function refusedJob(reason: string): boolean {
  return reason === "NOT_FOUND" || reason === "WRONG_STATE";
}
