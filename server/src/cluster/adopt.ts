// Implements the handshake behind `corvo cluster add`. A node with an empty data directory waits at its peer port. The
// leader connects, learns who the node is, adds it, and sends it the cluster's ID, key and addresses.
import { createHash } from "node:crypto";
import { once } from "node:events";
import type { TLSSocket } from "node:tls";
import { corvoVersion, formats } from "@corvo/protocol/formats";
import { TlsLinks } from "@corvo/raft";
import type { NodeInfo } from "@corvo/replica";
import { rejected } from "@corvo/transport";
import { joinHostPort, parseBind } from "../config/cluster-options.js";
import type { ServerOptions } from "../config/options.js";
import { isLoopback } from "../util/addresses.js";
import type { Log } from "../util/log.js";
import type { ClusterFile } from "./cluster-file.js";
import { JoinRejected } from "./join.js";
import { defaultClientUrl, describeBuild, randomRaftId } from "./node-info.js";
import { checkedIntroduction, checkedNode, type Introduction } from "./peer-input.js";

const protocol = "corvo-adopt";
const responseMsMax = 10_000;
const lineCharsMax = 4096;
/**
 * The TLS key for a waiting node that has no cluster key. This key is public, so such a node waits only on a loopback
 * address.
 */
const wellKnownKey = createHash("sha256").update("a corvo node without a cluster").digest();
const isLocal = (host: string): boolean => host === "localhost" || isLoopback(host);

/**
 * The description that a node sends to the leader while it waits to be added. If `shards` is missing, the node has one
 * shard.
 */
type WaitingNode = NodeInfo & { shards?: number };

/** The first message that the leader sends to a waiting node, as one line of JSON. */
interface Greeting {
  /**
   * The address at which the leader reached the node that is being added. That node saves it as its own peer address.
   */
  peerAddress: string;
  peerProtocol: number;
}

/**
 * Parses the leader's first message. Prerelease versions of Corvo sent only the address as plain text, instead of JSON.
 */
const parseGreeting = (text: string): Greeting =>
  text.startsWith("{") ? JSON.parse(text) : { peerAddress: text, peerProtocol: 1 };

/**
 * Waits until `corvo cluster add` adds this node to a cluster, and returns the node's new cluster file. This is how a
 * node starts with `--bootstrap=false` and without `--join`.
 */
export async function waitToBeAdded(
  options: ServerOptions,
  port: number,
  log: Log,
  signal: AbortSignal,
): Promise<ClusterFile> {
  const { keys, peerBind } = options.cluster;
  const address = joinHostPort(peerBind);
  if (keys.length === 0 && !isLocal(peerBind.host))
    throw new JoinRejected(
      `This node has no cluster key, so anyone who reaches ${address} could add it to their own cluster. Use --join with the URL of a node in your cluster, or set CORVO_CLUSTER_KEY to the key of that cluster. A generated key is in the file cluster.json of its nodes.`,
    );
  const raftId = randomRaftId();
  const links = new TlsLinks({ credentials: { keys: keys.length > 0 ? keys : [wellKnownKey] } });
  const adopted = new Promise<ClusterFile>((resolve, reject) => {
    signal.addEventListener("abort", () => reject(signal.reason), { once: true });
    links.accept(protocol, async (socket) => {
      try {
        const readLine = lineReader(socket);
        const { peerAddress, peerProtocol } = parseGreeting(await readLine());
        // Reject a leader with a different protocol version. If this node joined anyway, whichever node has the older
        // protocol would shut down when the two connect.
        if (peerProtocol !== formats.peerProtocol) {
          const rejection = `Node ${options.nodeId} runs Corvo ${corvoVersion} with cluster protocol ${formats.peerProtocol}, but the cluster uses protocol ${peerProtocol}. Start the node with the version that the cluster runs.`;
          log.warn("a cluster of another Corvo version tried to add this node", { error: rejection });
          socket.end(line({ rejection }));
          return;
        }
        const clientUrl = options.cluster.clientUrl || defaultClientUrl(options, peerAddress, port);
        const node = { id: raftId, name: options.nodeId, peerAddress, clientUrl, ...describeBuild(options) };
        socket.write(line({ ...node, shards: options.shards } satisfies WaitingNode));
        resolve({ ...checkedIntroduction(JSON.parse(await readLine())), member: raftId, peerAddress });
        socket.end();
      } catch (cause) {
        log.warn("another node started to add this node to its cluster, but did not finish", {
          error: (cause as Error).message,
        });
        socket.destroy();
      }
    });
  });
  const listener = await links.listen(address, (link) => {
    link.close();
    return { bytes: () => {}, closed: () => {} };
  });
  log.info("waiting to be added to a cluster", {
    bind: listener.address,
    hint: `run this against a node of the cluster: corvo cluster add ${options.nodeId} HOST:${peerBind.port}`,
  });
  try {
    return await adopted;
  } finally {
    await listener.close();
  }
}

/**
 * Runs the leader's side of the handshake that adds a waiting node. The leader connects to that node, reads the node's
 * description, passes the description to `add`, and sends the result back. Rejects with an explanation if the handshake
 * fails.
 */
export async function adopt(
  address: string,
  clusterKeys: readonly Uint8Array[],
  add: (node: WaitingNode) => Promise<Introduction>,
): Promise<void> {
  const keys = isLocal(parseBind(address).host) ? [...clusterKeys, wellKnownKey] : clusterKeys;
  const socket = await connect(address, keys).catch(explainHandshake);
  try {
    socket.write(line({ peerAddress: address, peerProtocol: formats.peerProtocol } satisfies Greeting));
    const node = JSON.parse(await lineReader(socket)()) as WaitingNode & { rejection?: string };
    if (node.rejection !== undefined) throw rejected("JOIN_ERROR", String(node.rejection));
    const introduction = await add({ ...checkedNode(node), shards: node.shards });
    await new Promise<void>((resolve) => socket.end(line(introduction), resolve));
  } finally {
    socket.destroy();
  }
}

/**
 * Opens a TLS connection to a waiting node. It tries each cluster key in turn, because during a key rotation the
 * waiting node may have only one of the keys.
 */
async function connect(address: string, [key, ...others]: readonly Uint8Array[]): Promise<TLSSocket> {
  // The caller has checked the address.
  const socket = new TlsLinks({ credentials: { keys: [key] } }).connect(address, protocol)!;
  socket.setTimeout(responseMsMax, () => socket.destroy(new Error(`no response within ${responseMsMax / 1000} s`)));
  try {
    await once(socket, "secureConnect");
    return socket;
  } catch (cause) {
    socket.destroy();
    if (others.length === 0) throw cause;
    return connect(address, others);
  }
}

/** Replaces a TLS handshake error with its likely causes, because OpenSSL's messages mean nothing to an operator. */
function explainHandshake(cause: NodeJS.ErrnoException): never {
  if (!cause.code?.startsWith("ERR_SSL_") && cause.code !== "EPROTO") throw cause;
  const message =
    "the address belongs to a node that is already in a cluster, a node with a different cluster key, or another application";
  throw new Error(message, { cause });
}

const line = (value: unknown): string => `${JSON.stringify(value)}\n`;

/** Returns a function that reads the next line, and rejects if the connection closes first. */
function lineReader(socket: TLSSocket): () => Promise<string> {
  const lines = linesOf(socket);
  return async () => {
    const next = await lines.next();
    if (next.done) throw new Error("the connection was closed");
    return next.value;
  };
}

async function* linesOf(socket: TLSSocket): AsyncGenerator<string, void> {
  let text = "";
  for await (const part of socket.setEncoding("utf8")) {
    text += part;
    for (let end = text.indexOf("\n"); end !== -1; end = text.indexOf("\n")) {
      yield text.slice(0, end);
      text = text.slice(end + 1);
    }
    if (text.length > lineCharsMax) throw new Error("the other node sent an oversized message");
  }
}
