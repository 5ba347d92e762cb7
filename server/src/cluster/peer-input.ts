// Checks the JSON that other nodes send, before any of it reaches the log or the data directory. The sender may be a
// node of another version, a node that has lost its data, or another program at the same address. Each function throws
// an error that names the invalid field.
import type { NodeInfo } from "@corvo/replica";
import { checkPeerAddress } from "../config/cluster-options.js";
import type { ClusterFile } from "./cluster-file.js";

/** What the leader tells a node that it has added to the cluster. */
export type Introduction = Required<Pick<ClusterFile, "clusterId" | "founders" | "key" | "others">>;

type Check = (value: unknown) => boolean;

const isText = (value: unknown): value is string => typeof value === "string";
const isPositive: Check = (value) => Number.isSafeInteger(value) && (value as number) > 0;

export function isPeerAddress(value: unknown): value is string {
  try {
    checkPeerAddress(value as string);
    return isText(value);
  } catch {
    return false;
  }
}

/** Validates each field of `value` with its function in `checks`, and returns a copy with only those fields. */
function checked<T>(what: string, value: unknown, checks: Record<keyof T, Check>): T {
  const fields = Object.entries<Check>(checks).map(([name, isValid]) => {
    const field = (value as Record<string, unknown> | null)?.[name];
    if (!isValid(field)) throw new Error(`the other node sent ${what} without a valid ${name}`);
    return [name, field];
  });
  return Object.fromEntries(fields);
}

export const checkedNode = (value: unknown): NodeInfo =>
  checked<Omit<NodeInfo, "settings">>("a node", value, {
    id: isPositive,
    name: (name) => isText(name) && name !== "",
    peerAddress: isPeerAddress,
    clientUrl: isText,
    version: isText,
    engineLevelMax: isPositive,
  });

export const checkedIntroduction = (value: unknown): Introduction =>
  checked<Introduction>("a cluster", value, {
    clusterId: (id) => isText(id) && /^[0-9a-f]{32}$/.test(id),
    founders: (ids) => Array.isArray(ids) && ids.length > 0 && ids.every(isPositive),
    key: (key) => isText(key) && /^([0-9a-f]{64})?$/.test(key),
    others: (addresses) => Array.isArray(addresses) && addresses.every(isText),
  });

/**
 * Extracts the peer address of each node from a cluster status response, keyed by node name. Nodes without a valid
 * address are skipped, so this never throws.
 */
export function addressesIn(status: unknown): Map<unknown, string> {
  const nodes = (status as { nodes?: unknown } | null | undefined)?.nodes;
  const listed: ({ id?: unknown; address?: unknown } | null)[] = Array.isArray(nodes) ? nodes : [];
  return new Map(listed.flatMap((node) => (isPeerAddress(node?.address) ? [[node.id, node.address]] : [])));
}
