import { requestHashBytes, Verb } from "@corvo/protocol";
import type { Command } from "@corvo/replica";
import { frameFields, type Part } from "./wire.js";

/**
 * A shard remembers the outcomes of its acks by their positions. If a job moves before the request is repeated, the parts differ,
 * and outcomes would be given to other jobs. So the end of the hash says which acks a part has, and the shard refuses another one.
 */

const ownBytes = requestHashBytes - 4;

/** The command for one of the parts of a request. */
export function commandOfPart(command: Command, part: Part, parts: readonly Part[]): Command {
  const { verb, requestHash } = command;
  const field = verb === Verb.LIFECYCLE ? frameFields.acks : verb === Verb.ACK_BATCH ? 1 : 0;
  const hasAllAcks = parts.every((other) => other === part || !other.places.has(field));
  if (requestHash === undefined || hasAllAcks) return { ...command, body: part.body };
  let mark = 0x811c9dc5;
  for (const at of part.places.get(field) ?? []) mark = Math.imul(mark ^ at, 0x01000193);
  const hash = new Uint8Array(requestHash);
  for (let i = 0; i < 4; i++) hash[ownBytes + i] ^= mark >>> (8 * i);
  return { ...command, body: part.body, requestHash: hash };
}

/** What the hashes of all parts of a request begin with. */
export function commonHash(requestHash: Uint8Array | undefined): Uint8Array | undefined {
  return requestHash && new Uint8Array(requestHash.subarray(0, ownBytes));
}
