// Decides where `corvo bench` sends its load. A namespace is stored in one shard, so loading every shard takes one
// namespace for each. Lifecycle streams work only on a leader, so each namespace's load goes to the leader of its shard.
import type { Target } from "./loads.js";

/** Returns the namespaces `bench-0`, `bench-1` and so on, one in each shard. It creates those that do not exist yet. */
export async function namespacePerShard(server: Target, shards: number): Promise<Target[]> {
  const targets: Target[] = [];
  for (let shard = 0; shard < shards; shard++) {
    const name = `bench-${shard}`;
    await createNamespace(server, name, shard);
    targets.push({ url: server.url, headers: { ...server.headers, "x-corvo-namespace": name } });
  }
  return targets;
}

/** Creates a namespace, unless it already exists in that shard. */
export async function createNamespace({ url, headers }: Target, name: string, shard?: number): Promise<void> {
  const path = `${url}/api/v1/namespaces`;
  const existing = (await (await fetch(path, { headers })).json()) as { name: string; shard?: number }[];
  if (existing.some((one) => one.name === name && one.shard === shard)) return;
  const response = await fetch(path, {
    method: "POST",
    headers: { ...headers, "content-type": "application/json" },
    body: JSON.stringify({ name, shard }),
  });
  const body = await response.text();
  if (!response.ok) throw new Error(`cannot create the namespace ${name}: ${response.status} ${body}`);
}

/** Returns the same target on the node that leads its namespace. A node that forwards a request names that leader. */
export async function atLeader({ url, headers }: Target): Promise<Target> {
  const response = await fetch(`${url}/api/v1/queues`, { headers });
  await response.arrayBuffer();
  return { url: response.headers.get("corvo-leader") ?? url, headers };
}
