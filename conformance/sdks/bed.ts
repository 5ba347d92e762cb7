import { setTimeout as sleep } from "node:timers/promises";
import { adminKey, DevCluster, DevServer, runnerKey } from "./dev-servers.js";
import type { Patch } from "./plants.js";
import type { Weather } from "./proxy.js";

export const dayMs = 86_400_000;

interface BedOptions {
  nodes: number;
  shards: number;
  /** Further flags of `corvo dev`. */
  flags?: string[];
  /** A bug that the servers have. */
  patch?: Patch;
}

/** The servers of a run, with a virtual clock and authentication, behind a network that can fail. */
export class Bed {
  private readonly cluster: DevCluster | undefined;
  /** The namespace in which the cases run. Undefined means `default`. */
  readonly namespace: string | undefined;
  /** The shard of that namespace. */
  private readonly shard: number;
  private nowMs = 0;

  private constructor(private readonly servers: readonly DevServer[]) {
    if (servers.length > 1) this.cluster = new DevCluster(servers);
    this.shard = servers[0].shards - 1;
    if (this.shard > 0) this.namespace = "conformance";
  }

  /**
   * Starts a single server, or a cluster if `nodes` is more than 1. With one shard, the cases run in the namespace
   * `default`. With several, they run in another namespace, which is stored in the last shard.
   */
  static async start({ nodes, shards, flags, patch }: BedOptions): Promise<Bed> {
    const bed = new Bed(await Promise.all(Array.from({ length: nodes }, () => DevServer.create(shards, flags, patch))));
    try {
      await (bed.cluster ?? bed.servers[0]).start();
      await bed.setKey({ name: "runner", key: runnerKey, role: "admin", namespace: "default" });
      if (bed.namespace) await bed.createNamespace();
      await bed.setKey({ name: "admin", key: adminKey, role: "admin" });
      await bed.advance(0, false);
      // A node's clock begins at the real time of its start. It must not be ahead of the log when that node leads.
      if (bed.cluster) await bed.advance(dayMs, false);
    } catch (thrown) {
      await bed.close();
      throw thrown;
    }
    return bed;
  }

  private async createNamespace(): Promise<void> {
    const response = await this.running.call("POST", "namespaces", { name: this.namespace, shard: this.shard });
    const said = await response.text();
    if (JSON.parse(said).shard !== this.shard) throw new Error(`the namespace is not in shard ${this.shard}: ${said}`);
  }

  get isCluster(): boolean {
    return this.cluster !== undefined;
  }

  /** What drivers connect to, with commas between. The founder of a cluster comes last, so calls begin at a follower. */
  get url(): string {
    return this.servers
      .map(({ net }) => net.url)
      .reverse()
      .join(",");
  }

  /** The base URL of a running server's REST API. */
  get apiUrl(): string {
    return this.running.apiUrl;
  }

  /** Returns `host:port` of each server: of the server itself with `direct`, and otherwise of its network that can fail. */
  addresses(direct: boolean): string[] {
    return this.servers.map(({ port, net }) => `127.0.0.1:${direct ? port : net.port}`);
  }

  freeze(isFrozen: boolean): void {
    for (const server of this.servers) server.freeze(isFrozen);
  }

  /** What the network to each server does from now on. */
  setWeather(weather: Weather): void {
    for (const { net } of this.servers) net.set(weather);
  }

  /** How many answers have arrived twice. */
  get duplicates(): number {
    return this.servers.reduce((sum, { net }) => sum + net.duplicates, 0);
  }

  /** Returns the node that leads the shard of the cases' namespace, and one that does not. */
  async roles(): Promise<{ leader: DevServer; follower: DevServer }> {
    if (!this.cluster) throw new Error("a single node has no followers");
    const leader = await this.cluster.leaderOf(this.shard);
    return { leader, follower: this.servers[leader === this.servers[0] ? 1 : 0] };
  }

  /** Returns how much drivers have sent to the follower that `roles` names, or 0 if there is only one node. */
  async bytesSentToFollower(): Promise<number> {
    return this.cluster ? (await this.roles()).follower.net.requestBytes : 0;
  }

  /** Moves the clock, and returns the server's time in Unix milliseconds. */
  async advance(ms: number, settle: boolean): Promise<number> {
    const toMs = this.nowMs + ms;
    // During a change of the leader the clock may have moved a part of the way. A step of 0 tells how far.
    for (let stepMs = ms, failures = 0; ;) {
      const response = await this.call("POST", "dev/clock", { duration_ms: stepMs, settle });
      const said = (await response.json()) as { now?: string; error?: string };
      if (said.now !== undefined) {
        this.nowMs = Date.parse(said.now);
        if (this.nowMs >= toMs) return this.nowMs;
        stepMs = toMs - this.nowMs;
      } else if (this.cluster && response.status >= 500 && failures++ < 600) stepMs = await sleep(100, 0);
      else throw new Error(`the clock does not move: ${said.error}`);
    }
  }

  /** Creates or changes an API key, and waits until each node knows it. */
  async setKey(key: {
    name: string;
    key: string;
    role: string;
    enabled?: boolean;
    expires_at?: string;
    queue_scope?: string;
    namespace?: string;
  }): Promise<void> {
    const response = await this.running.call("POST", "auth/keys", { namespace: this.namespace, ...key });
    const said = await response.text();
    if (!response.ok) throw new Error(`the key is refused: ${said}`);
    for (const server of this.servers)
      while (!(await (await server.call("GET", "auth/keys")).text()).includes(`"${key.name}"`)) await sleep(10);
  }

  /** When the lease of a job ends, in Unix milliseconds. */
  async leaseEndMs(id: string): Promise<number> {
    const job = (await (await this.call("GET", `jobs/${id}`)).json()) as { lease_expires_at: string };
    return Date.parse(job.lease_expires_at);
  }

  /** How many jobs of a queue are pending. */
  async pending(queue: string): Promise<number> {
    const queues = (await (await this.call("GET", "queues")).json()) as { name: string; pending: number }[];
    return queues.find(({ name }) => name === queue)?.pending ?? 0;
  }

  /** Reads the metrics of all nodes that run. The result sums the samples of a metric whose labels contain a text. */
  async metrics(): Promise<(name: string, label?: string) => number> {
    const running = this.servers.filter(({ runs }) => runs);
    const text = (await Promise.all(running.map(async (one) => (await one.call("GET", "metrics")).text()))).join("\n");
    return (name, label = "") => {
      if (!text.includes(`# TYPE ${name} `)) throw new Error(`the server has no metric ${name}`);
      const samples = [...text.matchAll(new RegExp(`^${name}({.*})? (\\d+)$`, "gm"))];
      return samples.reduce((sum, [, labels = "", value]) => sum + (labels.includes(label) ? Number(value) : 0), 0);
    };
  }

  async metric(name: string): Promise<number> {
    return (await this.metrics())(name);
  }

  /** Brings killed nodes back, and deletes what a case has made: `queues/…`, `schedules/…`, `budgets/queue/…`. */
  async clean(paths: readonly string[]): Promise<void> {
    await this.cluster?.heal();
    await Promise.all(paths.map(async (path) => (await this.call("DELETE", path)).arrayBuffer()));
  }

  /** A schedule that stayed would run half a million times when a later case moves the clock by a year. */
  async emptyScheduleSet(name: string): Promise<void> {
    const response = await this.call("PUT", `schedule-sets/${name}`, { allow_empty: true, force: true });
    const said = await response.text();
    if (!response.ok) throw new Error(`The schedule set ${name} cannot be emptied: ${said}`);
  }

  async close(): Promise<void> {
    await Promise.all(this.servers.map(({ net }) => net.close()));
    // A single server deletes its data when it is asked to end.
    await Promise.all(this.servers.map((server) => server.stop(this.cluster ? "SIGKILL" : "SIGTERM")));
    this.cluster?.remove();
  }

  private get running(): DevServer {
    return this.servers.find(({ runs }) => runs) ?? this.servers[0];
  }

  /** Sends a request in the namespace of the cases. */
  call(method: string, path: string, body?: unknown): Promise<Response> {
    return this.running.call(method, path, body, this.namespace);
  }
}
