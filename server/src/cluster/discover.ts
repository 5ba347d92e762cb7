// Decides whether a node with an empty data directory and no `--join` should join a cluster or bootstrap a new one. It
// finds other nodes through DNS, and notices when the nodes of a former cluster are still trying to connect.

import { randomBytes } from "node:crypto";
import { lookup } from "node:dns/promises";
import { type Clock, sleepOrAbort } from "@corvo/protocol";
import { listenForCallers, TlsLinks } from "@corvo/raft";
import { joinHostPort } from "../config/cluster-options.js";
import type { ServerOptions } from "../config/options.js";
import type { Log } from "../util/log.js";
import { JoinRejected } from "./join.js";

const protocol = "corvo-discover";
const pauseMs = 500;
const responseMsMax = 3000;
const responseCharsMax = 300;
const nodePrefix = "member ";
const waitingPrefix = "waiting ";

/** An address at which a node may be running. */
export interface Place {
  /** The address of the node's peer port, such as `host:9400`. */
  peerAddress: string;
  /** The URL of the node's HTTP port. If it is empty, the node is asked for its URL. */
  url: string;
}

export interface Discovery {
  /** This node's name. */
  name: string;
  /** The address of this node's peer port, at which it responds to other waiting nodes during the discovery. */
  bind: string;
  /** The cluster keys, which authenticate the nodes to each other. */
  keys: readonly Uint8Array[];
  /** The number of nodes that must be waiting before one of them bootstraps the cluster. */
  expect: number;
  /** Returns all addresses at which nodes may be running, including this node's. It is called for each attempt. */
  places: () => Promise<readonly Place[]>;
  clock: Clock;
}

/**
 * Resolves with the URLs of nodes that this node can join, or with an empty list if it must bootstrap the cluster. A
 * cluster is bootstrapped only when exactly `expect` nodes, including this one, report that they have no data. The node
 * whose name sorts first then does it. This rule keeps a node that has lost its disk from starting a second cluster.
 */
export async function discover(discovery: Discovery, log: Log, signal: AbortSignal): Promise<readonly string[]> {
  const { name, bind, keys, expect, places, clock } = discovery;
  const links = new TlsLinks({ credentials: { keys } });
  links.accept(protocol, (socket) => socket.end(waitingPrefix + name));
  const listener = await links.listen(bind, (link) => {
    link.close();
    return { bytes: () => {}, closed: () => {} };
  });
  try {
    for (let last = ""; ; await sleepOrAbort(clock, pauseMs, signal)) {
      const found = await places();
      const responses = await Promise.all(found.map(({ peerAddress }) => ask(links, peerAddress)));
      const nodes = found.flatMap(({ url }, i) =>
        responses[i].startsWith(nodePrefix) ? [url || responses[i].slice(nodePrefix.length)] : [],
      );
      if (nodes.length > 0) return nodes;
      const waiting = responses.filter((response) => response.startsWith(waitingPrefix));
      const names = [...new Set(waiting.map((response) => response.slice(waitingPrefix.length)))].sort();
      if (names.length === expect && names[0] === name) return [];
      const seen = names.join(", ");
      if (seen !== last) log.info("waiting until all nodes have started", { expect, started: seen });
      last = seen;
    }
  } finally {
    await listener.close();
  }
}

/**
 * Responds to discovery requests from new nodes, telling them that this node is already in a cluster that they can
 * join. `url` returns this node's URL for clients.
 */
export const respondAsNode = (links: TlsLinks, url: () => string): void =>
  links.accept(protocol, (socket) => socket.end(nodePrefix + url()));

/**
 * Looks up a host name in DNS, and returns the peer address and URL of a possible node for each IP address. All nodes
 * are assumed to use the same ports. With HTTPS, pass no `httpPort` to leave the URLs empty, because the nodes'
 * certificates are not valid for their IP addresses.
 */
export async function placesOf(hostName: string, peerPort: number, httpPort?: number): Promise<readonly Place[]> {
  const found = await lookup(hostName, { all: true }).catch(() => []);
  return found.map(({ address, family }) => {
    const host = family === 6 ? `[${address}]` : address;
    return { peerAddress: `${host}:${peerPort}`, url: httpPort === undefined ? "" : `http://${host}:${httpPort}` };
  });
}

/**
 * Sends a discovery request to the node at this address, and returns its response, which says whether that node is
 * already in a cluster. Returns an empty string if no node with the cluster key responds.
 */
function ask(links: TlsLinks, address: string): Promise<string> {
  const socket = links.connect(address, protocol);
  if (socket === undefined) return Promise.resolve("");
  return new Promise((resolve) => {
    let text = "";
    socket.setEncoding("utf8");
    socket.setTimeout(responseMsMax, () => socket.destroy());
    socket.on("data", (part) => {
      text += part;
      if (text.length > responseCharsMax) socket.destroy();
    });
    socket.on("end", () => resolve(text));
    socket.on("close", () => resolve(""));
  });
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
