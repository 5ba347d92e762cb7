import { type Clock, sleep } from "@corvo/protocol";
import { TlsLinks } from "@corvo/raft";
import { lockDirectory } from "@corvo/storage";
import { listen } from "../src/app/listen.js";
import { observe } from "../src/app/observers.js";
import { Restart } from "../src/app/restart.js";
import { wire } from "../src/app/wiring.js";
import type { Cluster } from "../src/cluster/cluster.js";
import { PeerHttp } from "../src/cluster/peer-http.js";
import { resolveServerOptions } from "../src/config/options.js";
import type { Log } from "../src/index.js";
import { openShards } from "../src/shards/open.js";
import { compileCore } from "../src/shards/replica.js";
import { cleanUps } from "./clean-up.js";
import { temporaryDirectory } from "./harness.js";
import { runningClock } from "./running-clock.js";
import { smallFiles } from "./small-files.js";

/** What a member of a test believes of its cluster. The test changes it. */
export class Belief implements Cluster {
  hasPeers = true;
  leads = false;
  /** No longer than this, a call waits for a leader. */
  patienceMs = Number.POSITIVE_INFINITY;
  get takesWrites(): boolean {
    return this.leads;
  }
  get leadsUntilMs(): number {
    return Number.POSITIVE_INFINITY;
  }
  /** What a majority says when it is asked. */
  isConfirmed = true;
  confirmations = 0;
  isRecent = true;
  isFrozen = false;
  lacksLevelFor = () => false;
  #leader: NodeState | undefined;
  #changed: (() => void)[] = [];

  constructor(
    readonly http: PeerHttp,
    readonly clock: Clock,
  ) {}

  get leader(): NodeState | undefined {
    return this.#leader;
  }
  set leader(leader: NodeState | undefined) {
    this.#leader = leader;
    for (const run of this.#changed.splice(0)) run();
  }
  async whenLeader(timeoutMs: number): Promise<NodeState | undefined> {
    if (this.#leader !== undefined) return this.#leader;
    const changed = new AbortController();
    this.#changed.push(() => changed.abort());
    await sleep(this.clock, Math.min(timeoutMs, this.patienceMs), changed.signal);
    return this.#leader;
  }
  /** Takes as long as a message to another machine and back. */
  async confirm(): Promise<boolean> {
    this.confirmations++;
    await sleep(this.clock, 5);
    return this.isConfirmed;
  }
}

export interface NodeState {
  port: number;
  clientUrl: string;
  peerAddress: string;
  cluster: Belief;
  /** Its log lines. */
  lines: string[];
  /** Its commands are refused from now on, as on a node that has lost its leadership. */
  stepDown(): void;
  /** Breaks all connections with other members, like the end of the process. */
  leave(): Promise<void>;
}

const key = new Uint8Array(32).fill(7);

/** A server with a peer port. It has its own data: whose state answered shows which member served a call. */
export async function member(flags: Record<string, string> = {}, env: Record<string, string> = {}): Promise<NodeState> {
  const lines: string[] = [];
  const say = (message: string, facts = {}): void => void lines.push(`${message} ${JSON.stringify(facts)}`);
  const log: Log = { debug: say, info: say, warn: say, error: say };
  const given = {
    bind: "127.0.0.1:0",
    "data-dir": temporaryDirectory(),
    ...smallFiles,
    "read-view": "false",
    "shutdown-timeout": "1s",
    ...flags,
  };
  const options = { ...resolveServerOptions(given, env), clock: runningClock() };
  const onFatal = (cause: unknown): void => void lines.push(`fatal ${cause}`);
  const close: (() => unknown)[] = [await lockDirectory(options.dataDir)];
  const opened = await openShards({ options, log, core: compileCore(), onFatal });
  close.push(opened.close);
  const [{ replica }] = opened.shards;
  await replica.whenServing();
  const links = new TlsLinks({ credentials: { keys: [key] } });
  const http = new PeerHttp(links, options.clock);
  const peers = await links.listen("127.0.0.1:0", () => ({ bytes() {}, closed() {} }));
  close.push(() => peers.close());
  const cluster = new Belief(http, options.clock);
  const wiring = await wire({ shards: opened.shards, options, log, restored: async () => {}, cluster });
  close.push(wiring.close);
  const observers = await observe(wiring);
  close.push(() => observers.close());
  const listening = await listen(wiring, observers, new Restart(), undefined);
  close.push(() => listening.close());
  replica.pauses.isReachable = () => true;
  const leave = async (): Promise<void> => {
    await peers.close();
    await http.close();
  };
  close.push(leave);
  cleanUps.push(async () => {
    for (const end of close.reverse()) await end();
  });
  const { port } = listening.address;
  const stepDown = (): void => {
    cluster.leads = false;
    replica.roleChanged(false);
  };
  return { stepDown, port, clientUrl: `http://127.0.0.1:${port}`, peerAddress: peers.address, cluster, lines, leave };
}

/** A leader and a follower that knows it. */
export async function pair(
  flags: Record<string, string> = {},
  env: Record<string, string> = {},
): Promise<{ leader: NodeState; follower: NodeState }> {
  const [leader, follower] = [await member(flags, env), await member(flags, env)];
  leader.cluster.leads = true;
  follower.stepDown();
  leader.cluster.leader = follower.cluster.leader = leader;
  return { leader, follower };
}
