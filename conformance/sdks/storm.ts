// The faults of the chaos test. Each method causes each of its faults once, and then repeats them until the time is up.
import { setTimeout as sleep } from "node:timers/promises";
import { scaled } from "../../tools/scale.js";
import { type ClusterNode, leaderOf, voting } from "../test/cluster/nodes.js";
import type { Busy } from "./busy.js";
import type { FaultyProxy, Weather } from "./proxy.js";
import type { RealProxy } from "./real-proxies.js";

/** What goes wrong with a network, one after the other. */
const weathers: readonly Weather[] = [
  { delayMs: 40 },
  { cutAnswerAfter: 30 },
  { down: true, forMs: 300 },
  { cutRequestAfter: 15 },
  { halfOpen: true, forMs: 400 },
  { cutAnswerAfter: 0 },
  { bytesPerSecond: 20_000 },
];

type Fault = [name: string, cause: () => unknown];

export class Storm {
  /** How often each fault has occurred. */
  readonly counts = new Map<string, number>();
  private weatherChanges = 0;

  private readonly endMs: number;

  constructor(seconds: number) {
    this.endMs = performance.now() + seconds * 1000;
  }

  /** The networks are healthy while nodes are silent, because a connection that is cut would tell an SDK to reconnect. */
  hitNodes(nodes: readonly ClusterNode[], nets: readonly FaultyProxy[]): Promise<void> {
    const killLeader = async (): Promise<void> => {
      await sleep(2000);
      const leader = await leaderOf(nodes);
      await leader.kill();
      await leader.start();
      await voting(nodes);
    };
    const freeze = async (frozen: readonly ClusterNode[], ms: number): Promise<void> => {
      for (const node of frozen) node.process.child.kill("SIGSTOP");
      await sleep(ms);
      for (const node of frozen) node.process.child.kill("SIGCONT");
      await voting(nodes);
    };
    const killed: Fault = ["leader killed in bad weather", () => this.inBadWeather(nets, killLeader)];
    const silentLeader = (ms: number): Fault => [
      `leader silent for ${ms / 1000} s`,
      async () => freeze([await leaderOf(nodes)], ms),
    ];
    const silentCluster: Fault = ["all nodes silent for 45 s", () => freeze(nodes, 45_000)];
    const kills = Array<Fault>(4).fill(killed);
    const once = [killed, silentLeader(3000)];
    return this.repeat(scaled(once, [...once, ...kills, silentLeader(20_000), ...kills, silentCluster]), 0);
  }

  hitProxies(proxies: readonly RealProxy[]): Promise<void> {
    const faults = proxies.flatMap((proxy): Fault[] => [
      ["proxy reloaded", () => proxy.reload()],
      ["proxy killed", () => proxy.restart()],
    ]);
    return this.repeat(faults, scaled(1000, 5000));
  }

  hitWorkers(busy: Busy): Promise<void> {
    const killed: Fault = ["worker process killed", () => busy.replaceWorkers("SIGKILL")];
    const deployed: Fault = ["worker process replaced after SIGTERM", () => busy.replaceWorkers("SIGTERM")];
    const frozen: Fault = ["worker process frozen until its leases expired", () => busy.freezeWorkers()];
    return this.repeat(scaled([killed], [killed, frozen, deployed]), scaled(2000, 25_000));
  }

  private async repeat(faults: readonly Fault[], pauseMs: number): Promise<void> {
    for (let i = 0; i < faults.length || performance.now() < this.endMs; i++) {
      const [name, cause] = faults[i % faults.length];
      await sleep(pauseMs);
      await cause();
      this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
    }
  }

  /** Changes the weather of one network after the other while `work` runs. Each weather occurs at least once. */
  private async inBadWeather(nets: readonly FaultyProxy[], work: () => Promise<void>): Promise<void> {
    let isDone = false;
    const changeWeather = async (): Promise<void> => {
      for (let i = 0; i < weathers.length || !isDone; i++, this.weatherChanges++) {
        nets[this.weatherChanges % nets.length].set(weathers[this.weatherChanges % weathers.length]);
        await sleep(400);
      }
      for (const net of nets) net.set({});
    };
    await Promise.all([work().finally(() => (isDone = true)), changeWeather()]);
  }
}
