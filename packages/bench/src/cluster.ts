// Starts clusters of three server processes on this machine, and waits until they are ready for a measurement.
import { join } from "node:path";
import { freePort } from "./free-port.js";
import { fetchText, ServerProcess } from "./server-process.js";
import { wait } from "./test-bed.js";

/** A node that needs longer than this has failed. */
export const patienceMs = 120_000;

export interface Node {
  /** Its data directory. */
  home: string;
  /** The flags with which it can be started again. */
  flags: readonly string[];
  process: ServerProcess;
}

interface Status {
  applied_index?: string;
  state: string;
  nodes: { id: string; voter: boolean; reachable: boolean }[];
  /** The shards. They are listed only if the server has more than one. */
  groups?: { leader_id: string }[];
}

/** Returns the flags that give a node its name, its number of shards and a free peer port for each shard. */
export async function nodeFlags(name: string, shards = 1): Promise<string[]> {
  return ["--node-id", name, "--raft-shards", String(shards), "--raft-bind", `127.0.0.1:${await freePort(shards)}`];
}

/** Starts three nodes below the directory `home`. All of them get the flags in `common`. */
export async function startCluster(
  corvo: string,
  home: string,
  common: readonly string[],
  shards = 1,
): Promise<Node[]> {
  const flags = [...(await nodeFlags("node-1", shards)), ...common];
  const data = join(home, "node-1");
  const first = { home: data, flags, process: await ServerProcess.start(corvo, data, flags) };
  return await completeCluster(corvo, first, home, common, shards);
}

/** Adds two nodes to a running one, and returns all three when they vote. If that fails, it stops them. */
export async function completeCluster(
  corvo: string,
  first: Node,
  home: string,
  common: readonly string[],
  shards = 1,
): Promise<Node[]> {
  const members = [first];
  try {
    for (const name of ["node-2", "node-3"]) {
      const flags = [...(await nodeFlags(name, shards)), ...common];
      members.push(await joined(corvo, first.process.url, flags, join(home, name)));
    }
    await voting(members);
    return members;
  } catch (error) {
    await stopAll(members);
    throw error;
  }
}

/** Starts a node that joins the cluster at `url`. */
async function joined(corvo: string, url: string, flags: readonly string[], home: string): Promise<Node> {
  const all = [...flags, "--bootstrap=false", "--join", url];
  return { home, flags, process: await ServerProcess.start(corvo, home, all) };
}

export async function stopAll(members: readonly Node[]): Promise<void> {
  await Promise.all(members.map(({ process }) => process.stop()));
}

/** Returns the leader. With several shards, that is the leader of shard 0. */
export function leaderOf(members: readonly Node[]): Promise<Node> {
  return until(async () => {
    for (const node of members) if ((await statusOf(node))?.state === "Leader") return node;
    return undefined;
  });
}

/** Resolves when the leader can reach all nodes and each of them is a voter. */
export function voting(members: readonly Node[]): Promise<unknown> {
  return until(async () => {
    const nodes = (await statusOf(await leaderOf(members)))?.nodes ?? [];
    return nodes.length === members.length && nodes.every(({ voter, reachable }) => voter && reachable);
  });
}

export async function statusOf({ process }: Node): Promise<Status | undefined> {
  const { status, body } = await fetchText(`${process.url}/api/v1/cluster/status`).catch(() => ({
    status: 0,
    body: "",
  }));
  return status === 200 ? (JSON.parse(body) as Status) : undefined;
}

/** Calls `ask` until it returns a value, and gives up after two minutes. */
export async function until<T>(ask: () => Promise<T | undefined | false>, pauseMs = 2): Promise<T> {
  const endMs = performance.now() + patienceMs;
  while (performance.now() < endMs) {
    const response = await ask().catch(() => undefined);
    if (response) return response;
    await wait(pauseMs);
  }
  throw new Error(`the cluster did not get ready within ${patienceMs / 1000} s`);
}
