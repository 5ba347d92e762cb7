// Finds out whether the engine has executed a command, or has only returned the stored response of an earlier attempt
// with the same request ID. The two responses look the same, but the audit log must tell them apart.

import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { Command, Replica, Reply } from "@corvo/replica";

/** The attempts of one command that are in flight. */
interface Attempts {
  waiting: number;
  /** Whether the engine has executed this or an earlier attempt. */
  isApplied: boolean;
}

const inFlight = new WeakMap<Replica, Map<string, Attempts>>();

/** Returns a reply that passes the outcome of `command` on to `reply`. If it is a repeat, `onRepeat` is called first. */
export function noticingRepeat(replica: Replica, command: Command, reply: Reply, onRepeat: () => void): Reply {
  const { verb, namespace, body, requestHash } = command;
  if (requestHash === undefined) return reply;
  const all = inFlight.getOrInsertComputed(replica, () => new Map());
  const key = JSON.stringify([verb, namespace, requestIdOf(body)]);
  const attempts = all.getOrInsert(key, { waiting: 0, isApplied: false });
  attempts.waiting++;
  attempts.isApplied ||= replica.engine.remembers(verb, namespace, body);
  const leave = (): void => {
    if (--attempts.waiting === 0) all.delete(key);
  };
  return {
    respond(bytes, granted) {
      leave();
      if (attempts.isApplied) onRepeat();
      attempts.isApplied = true;
      reply.respond(bytes, granted);
    },
    reject(refusal) {
      leave();
      reply.reject(refusal);
    },
  };
}

/** Reads `request_id`, which has the same number in all commands. */
function requestIdOf(body: Uint8Array): string {
  const reader = new BinaryReader(body);
  let id = "";
  while (reader.pos < reader.len) {
    const [number, type] = reader.tag();
    if (number === EnqueueRequestSchema.field.requestId.number && type === WireType.LengthDelimited)
      id = reader.string();
    else reader.skip(type, number);
  }
  return id;
}
