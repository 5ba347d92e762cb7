import { shardOfQueue } from "@corvo/protocol";
import { textOf } from "../state/command.js";
import { fullNameOf } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { unknownNamespace } from "../state/tenant.js";

const encoder = new TextEncoder();

/** The name in the whole server of what the tenant calls so, which may be the first thing in its namespace. */
export function fullNameFor(s: State, buf: Uint8Array, start: number, end: number): string {
  const { namespace, newName } = s.tenant;
  if (namespace !== unknownNamespace) return fullNameOf(s, namespace, buf, start, end);
  const text = textOf(buf.subarray(start, end));
  return newName === undefined || text.startsWith(`${newName}::`) ? text : `${newName}::${text}`;
}

/** The shard of the queue that the tenant calls so. */
export function shardOfName(s: State, buf: Uint8Array, start: number, end: number): number {
  return s.shards === 1 ? 0 : shardOfFullName(s, fullNameFor(s, buf, start, end));
}

export function shardOfFullName(s: State, queue: string): number {
  return shardOfQueue(encoder.encode(queue), s.shards);
}
