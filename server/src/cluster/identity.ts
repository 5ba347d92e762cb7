// Lets nodes ask each other which cluster they belong to. The question goes to the HTTP port, because `--join` names no
// other, and it needs no credential. A node that has `--cluster-key` signs its response with that key, so that the
// asking node can tell it from any other program at the same address.
import { createHmac, randomBytes } from "node:crypto";
import { lookup } from "node:dns/promises";
import http from "node:http";
import https from "node:https";
import { joinHostPort } from "../config/cluster-options.js";
import type { ServerOptions } from "../config/options.js";
import { clientCertificates } from "./join.js";

export const identityPath = "/cluster-identity";
const responseMsMax = 3000;
const responseCharsMax = 2000;

/** What a node says about itself. */
export interface Identity {
  /** The ID of the node's cluster. It is empty while a node without data waits for the others. */
  clusterId: string;
  /** Whether the node's cluster accepts jobs, which means that it has a leader and has not been stopped. */
  serves: boolean;
  /** The ID of the node's process if it is the leader. It tells two copies of one data directory apart. */
  leaderBootId?: string;
  /** The name of a waiting node. It is empty otherwise. */
  name: string;
  /** The URL at which to join the node, if the address at which it was asked does not fit its certificate. */
  url: string;
}

/** The response of the node at one address. */
export interface Neighbor extends Identity {
  /** Whether the node has shown that it has this node's `--cluster-key`. It is true if this node has no such key. */
  isTrusted: boolean;
}

const sign = (key: Uint8Array, challenge: string, { clusterId, serves, name, url, leaderBootId }: Identity): string =>
  createHmac("sha256", key)
    .update(JSON.stringify([identityPath, challenge, clusterId, serves, name, url, leaderBootId]))
    .digest("hex");

/** Returns the body of the response to a request for `identityPath`. `target` is the request's path and query. */
export function identityResponse(target: string, own: Partial<Identity>, keys: readonly Uint8Array[]): object {
  const challenge = new URLSearchParams(target.split("?")[1]).get("challenge") ?? "";
  const identity = { clusterId: "", serves: false, name: "", url: "", ...own };
  return { ...identity, signatures: keys.map((key) => sign(key, challenge, identity)) };
}

/**
 * Asks all nodes in `--join` or `--discover` at once, which may include this node. Each promise resolves with undefined
 * if no Corvo node responds at its address. `port` is this node's HTTP port, which discovered nodes share.
 */
export async function askNeighbors(
  options: ServerOptions,
  port: number,
  signal: AbortSignal,
): Promise<Promise<Neighbor | undefined>[]> {
  const { join, discover } = options.cluster;
  const found = discover === undefined ? [] : await lookup(discover, { all: true }).catch(() => []);
  const scheme = options.tls === undefined ? "http" : "https";
  const urls = [...join, ...found.map(({ address: host }) => `${scheme}://${joinHostPort({ host, port })}`)];
  return urls.map((url) => askNeighbor(url, options, signal).catch(() => undefined));
}

/** Asks one node. Resolves with undefined if it is not a Corvo node, and rejects if it does not respond. */
export async function askNeighbor(
  url: string,
  options: ServerOptions,
  signal: AbortSignal,
): Promise<Neighbor | undefined> {
  const { keys, discover } = options.cluster;
  const challenge = randomBytes(16).toString("hex");
  const { signatures, ...body } = JSON.parse(
    await get(`${url}${identityPath}?challenge=${challenge}`, options, signal),
  );
  if (!isIdentity(body)) return undefined;
  const isTrusted = keys.length === 0 || keys.some((key) => signatures.includes(sign(key, challenge, body)));
  return { ...body, isTrusted, url: (discover !== undefined && isTrusted && body.url) || url };
}

const isIdentity = (body: Record<string, unknown>): body is Identity & Record<string, unknown> =>
  [body.clusterId, body.name, body.url].every((text) => typeof text === "string") &&
  /^([0-9a-f]{32})?$/.test(body.clusterId as string) &&
  typeof body.serves === "boolean";

async function get(url: string, options: ServerOptions, signal: AbortSignal): Promise<string> {
  const isSecure = url.startsWith("https:");
  const call = (isSecure ? https : http).get(url, {
    ...(isSecure && clientCertificates(options)),
    // A certificate is not valid for a discovered IP address. The signature identifies such a node instead.
    ...(options.cluster.discover !== undefined && { checkServerIdentity: () => undefined }),
    agent: false,
    signal,
  });
  const cancelTimer = options.clock.after(responseMsMax, () => call.destroy(new Error("no response")));
  try {
    const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
      call.once("response", resolve).on("error", reject);
    });
    let text = "";
    for await (const part of response.setEncoding("utf8")) {
      text += part;
      if (text.length > responseCharsMax) throw new Error("the response is too long");
    }
    return text;
  } finally {
    cancelTimer();
    call.destroy();
  }
}
