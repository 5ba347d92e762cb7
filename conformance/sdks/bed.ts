import { setTimeout as sleep } from "node:timers/promises";
import { adminKey, DevCluster, DevServer } from "./dev-servers.js";
import type { Weather } from "./proxy.js";

const dayMs = 86_400_000;

/** The servers of a run, with a virtual clock and authentication, behind a network that can fail. */
export class Bed {
  private readonly cluster: DevCluster | undefined;
  private nowMs = 0;

  private constructor(private readonly servers: readonly DevServer[]) {
    if (servers.length > 1) this.cluster = new DevCluster(servers);
  }

  /** Starts a single server, or a cluster if `nodes` is more than 1. */
  static async start(nodes: number): Promise<Bed> {
    const bed = new Bed(await Promise.all(Array.from({ length: nodes }, () => DevServer.create())));
    try {
      await (bed.cluster ?? bed.servers[0]).start();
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

  /** What the network to each server does from now on. */
  setWeather(weather: Weather): void {
    for (const { net } of this.servers) net.set(weather);
  }

  /** How many answers have arrived twice. */
  get duplicates(): number {
    return this.servers.reduce((sum, { net }) => sum + net.duplicates, 0);
  }

  /** Its node stays away until `clean`. */
  async killLeader(): Promise<void> {
    if (!this.cluster) throw new Error("a single node has no leader to lose");
    await this.cluster.killLeader();
  }

  /** Moves the clock, and returns the server's time in Unix milliseconds. */
  async advance(ms: number, settle: boolean): Promise<number> {
    const toMs = this.nowMs + ms;
    // During a change of the leader the clock may have moved a part of the way. A step of 0 tells how far.
    for (let stepMs = ms, failures = 0; ; ) {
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
  }): Promise<void> {
    const response = await this.call("POST", "auth/keys", key);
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

  /** How many fetches wait for jobs. */
  async waitingFetches(): Promise<number> {
    const counts = await Promise.all(this.servers.filter(({ runs }) => runs).map((one) => one.waitingFetches()));
    return counts.reduce((sum, count) => sum + count, 0);
  }

  /** Brings killed nodes back, and deletes what a case has made: `queues/…`, `schedules/…`, `budgets/queue/…`. */
  async clean(paths: readonly string[]): Promise<void> {
    await this.cluster?.heal();
    await Promise.all(paths.map(async (path) => (await this.call("DELETE", path)).arrayBuffer()));
  }

  async close(): Promise<void> {
    await Promise.all(this.servers.map(({ net }) => net.close()));
    // A single server deletes its data when it is asked to end.
    await Promise.all(this.servers.map((server) => server.stop(this.cluster ? "SIGKILL" : "SIGTERM")));
    this.cluster?.remove();
  }

  private call(...request: Parameters<DevServer["call"]>): Promise<Response> {
    return (this.servers.find(({ runs }) => runs) ?? this.servers[0]).call(...request);
  }
}
