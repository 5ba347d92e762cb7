// Decides whether a node with an empty data directory should join a cluster or bootstrap a new one. It asks the nodes
// in `--join` or `--discover`, and notices when the nodes of a former cluster are still trying to connect.

import { randomBytes } from "node:crypto";
import { type Clock, sleepOrAbort } from "@corvo/protocol";
import { listenForCallers, TlsLinks } from "@corvo/raft";
import { joinHostPort } from "../config/cluster-options.js";
import type { ServerOptions } from "../config/options.js";
import type { Log } from "../util/log.js";
import type { Neighbor } from "./identity.js";
import { JoinRejected } from "./join.js";

const pauseMs = 500;

export interface Discovery {
  /** This node's name. */
  name: string;
  /** The number of nodes that must be waiting before one of them bootstraps the cluster. */
  expect: number;
  /** Asks all nodes, including this one. It is called for each attempt. */
  ask: () => Promise<readonly (Neighbor | undefined)[]>;
  clock: Clock;
}

/**
 * Resolves with the URLs of nodes that this node can join, or with an empty list if it must bootstrap the cluster. A
 * cluster is bootstrapped only when exactly `expect` nodes, including this one, report that they have no data. The node
 * whose name sorts first then does it. This rule keeps a node that has lost its disk from starting a second cluster.
 */
export async function discover(discovery: Discovery, log: Log, signal: AbortSignal): Promise<readonly string[]> {
  const { name, expect, ask, clock } = discovery;
  for (let last = ""; ; await sleepOrAbort(clock, pauseMs, signal)) {
    const responses = (await ask()).filter((node) => node !== undefined);
    const trusted = responses.filter(({ isTrusted }) => isTrusted);
    const members = trusted.filter(({ clusterId }) => clusterId !== "");
    const clusters = new Set(members.map(({ clusterId }) => clusterId)).size;
    if (clusters === 1) return members.map(({ url }) => url);
    const names = [...new Set(trusted.map((node) => node.name))].sort();
    if (clusters === 0 && names.length === expect && names[0] === name) return [];
    const strangers = responses.flatMap(({ isTrusted, url }) => (isTrusted ? [] : url)).join(", ");
    const facts =
      clusters === 0
        ? { expect, started: names.join(", "), ...(strangers !== "" && { other_cluster_key: strangers }) }
        : { clusters: members.map(({ url, clusterId }) => `${url}: ${clusterId}`).join(", ") };
    if (JSON.stringify(facts) === last) continue;
    last = JSON.stringify(facts);
    if (clusters === 0) log.info("waiting until all nodes have started", facts);
    else log.warn("the other nodes belong to different clusters; stop those that this node must not join", facts);
  }
}

/**
 * How long a node with an empty data directory listens for connections from a cluster that it used to belong to. The
 * nodes of such a cluster try to reconnect at least once a second.
 */
const listenMs = 1500;

/**
 * Checks whether this node used to belong to a cluster, so that a node that has lost its data does not bootstrap a
 * second cluster. It listens briefly for former peers that are trying to reconnect, and resolves with the URL of one,
 * or with undefined if none connects. Rejects with `JoinRejected` if a peer connects with an unknown cluster key,
 * because its URL cannot be learned then.
 */
export async function findFormerCluster(
  { cluster, clock }: ServerOptions,
  signal: AbortSignal,
): Promise<string | undefined> {
  const address = joinHostPort(cluster.peerBind);
  const keys = cluster.keys.length > 0 ? cluster.keys : [randomBytes(32)];
  let foreignNode: string | undefined;
  const links = new TlsLinks({
    credentials: { keys },
    onUnknownKey: (from) => {
      foreignNode = from;
    },
  });
  let end: (url?: string) => void = () => {};
  const found = new Promise<string | undefined>((resolve) => {
    end = resolve;
  });
  const listener = await listenForCallers(links, address, ({ clientUrl }) => end(clientUrl));
  const cancelTimer = clock.after(listenMs, () => end());
  const stop = () => end();
  signal.addEventListener("abort", stop, { once: true });
  try {
    const url = await found;
    signal.throwIfAborted();
    if (url === undefined && foreignNode !== undefined)
      throw new JoinRejected(
        `This node has no data, but ${foreignNode} is connecting to ${address} and expects a node of its cluster there. To rejoin that cluster, use --bootstrap=false and --join URL. To bootstrap a new cluster, stop the old cluster's nodes first.`,
      );
    return url;
  } finally {
    cancelTimer();
    signal.removeEventListener("abort", stop);
    await listener.close();
  }
}
