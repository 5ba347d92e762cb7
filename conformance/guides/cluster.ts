import { documented } from "../test/cluster/nodes.js";
import { type Reader, type Served, until } from "./reader.js";

/** Starts a node of a cluster, which runs until the line ends. */
export const startNode = (reader: Reader, text: string): Promise<Served> => reader.serve(text, { realTime: true });

/** Returns the first node of the cluster that the lines of a test file share. */
export const firstNode = (reader: Reader): Promise<Served> =>
  reader.share("first node", () => startNode(reader, documented[0]));

/** Puts the URL of the first node into a line that joins a cluster. */
export const joinLine = (text: string, first: Served): string =>
  text.replace(/http:\/\/(localhost|leader):8080/, first.url);

/** Adds a node to the shared cluster with a line of a guide. It stays there, so that the cluster keeps its majority. */
export async function join(reader: Reader, text: string): Promise<Served> {
  const first = await firstNode(reader);
  const node = await reader.share(text, () => startNode(reader, joinLine(text, first)));
  await untilMember(first, /--node-id (\S+)/.exec(text)?.[1]);
  return node;
}

/** Waits until the cluster is healthy and has a node with this ID. */
export function untilMember(node: Served, id: string | undefined): Promise<void> {
  return until(async () => {
    const { json } = await node.rest.get("cluster/status");
    return json.status === "healthy" && json.nodes.some((member: { id: string }) => member.id === id);
  });
}

/** Waits until one of the nodes leads and can reach this many voters. */
export function untilVoters(nodes: readonly Served[], count: number): Promise<void> {
  return until(async () => {
    const statuses = await Promise.all(nodes.map(async ({ rest }) => (await rest.get("cluster/status")).json));
    const leader = statuses.find(({ state, status }) => state === "Leader" && /healthy|degraded/.test(status));
    return leader?.nodes.filter(({ voter, reachable }: Record<string, boolean>) => voter && reachable).length >= count;
  });
}
