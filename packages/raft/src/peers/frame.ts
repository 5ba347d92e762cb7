// Splits a connection between nodes into frames, each with a size limit for its kind.

import { PeerFrame, PeerLane } from "@corvo/gen/corvo/internal/v1/peer_pb.js";
import { putU32, u32At } from "../layout.js";

/** A frame starts with the length of its body (u32, little-endian) and its kind (u8). */
const frameHeadBytes = 5;

const kiB = 1024;
const miB = 1024 * kiB;

/** The longest body for each kind of frame, in bytes. An append message holds one entry of at most 64 MiB. */
export const bodyBytesMax = {
  hello: 4 * kiB,
  goodbye: 512,
  report: 4 * kiB,
  raft: { [PeerLane.CONTROL]: 64 * kiB, [PeerLane.LOG]: 65 * miB },
} as const;

export type OpenLane = PeerLane.CONTROL | PeerLane.LOG;

/**
 * Thrown if the other side sent something that this version does not accept at this point. The connection is then
 * closed.
 */
export class BadFrame extends Error {
  override name = "BadFrame";
}

/**
 * Returns the longest body that a frame of this kind may have now, or throws BadFrame. `lane` is undefined before the
 * other side's PeerHello.
 */
export function limitOf(kind: number, lane: OpenLane | undefined): number {
  if (kind === PeerFrame.GOODBYE) return bodyBytesMax.goodbye;
  if (lane === undefined && kind === PeerFrame.HELLO) return bodyBytesMax.hello;
  if (lane !== undefined && kind === PeerFrame.RAFT) return bodyBytesMax.raft[lane];
  if (lane !== undefined && kind === PeerFrame.REPORT) return bodyBytesMax.report;
  const name = PeerFrame[kind] ?? `of unknown kind ${kind}`;
  throw new BadFrame(`a frame ${name} ${lane === undefined ? "before HELLO" : `on lane ${PeerLane[lane]}`}`);
}

export function frameHead(kind: PeerFrame, bodyBytes: number): Uint8Array {
  const head = new Uint8Array(frameHeadBytes);
  putU32(head, 0, bodyBytes);
  head[4] = kind;
  return head;
}

/** Cuts a stream of bytes into frames. It takes memory for one frame at a time, and only after its head was accepted. */
export class FrameReader {
  readonly #head = new Uint8Array(frameHeadBytes);
  #body: Uint8Array | undefined;
  /** How many bytes of the head have been read, or of the body once there is one. */
  #filled = 0;

  /** `limit` gives the longest body of a kind at this moment, or throws. */
  constructor(readonly limit: (kind: number) => number) {}

  /** Yields the frames that `part` completes. Their bodies are copies. Throws BadFrame. */
  *read(part: Uint8Array): Generator<{ kind: number; body: Uint8Array }, void> {
    for (let at = 0; at < part.length;) {
      if (this.#body === undefined) {
        this.#head[this.#filled++] = part[at++];
        if (this.#filled < frameHeadBytes) continue;
        this.#body = this.#newBody();
        this.#filled = 0;
      } else {
        const taken = part.subarray(at, at + this.#body.length - this.#filled);
        this.#body.set(taken, this.#filled);
        this.#filled += taken.length;
        at += taken.length;
      }
      if (this.#filled < this.#body.length) continue;
      const body = this.#body;
      this.#body = undefined;
      this.#filled = 0;
      yield { kind: this.#head[4], body };
    }
  }

  #newBody(): Uint8Array {
    const length = u32At(this.#head, 0);
    const kind = this.#head[4];
    const max = this.limit(kind);
    if (length > max) throw new BadFrame(`a frame ${PeerFrame[kind]} of ${length} bytes, at most ${max} are allowed`);
    return new Uint8Array(length); // Each body gets its own buffer, because a follower keeps payloads for a long time.
  }
}
