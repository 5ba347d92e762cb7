import { PeerFrame, PeerLane } from "@corvo/gen/corvo/internal/v1/peer_pb.js";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { seedOr } from "../../../../tools/scale.js";
import { BadFrame, bodyBytesMax, FrameReader, frameHead, limitOf } from "./frame.js";

const readAll = (reader: FrameReader, parts: readonly Uint8Array[]) => parts.flatMap((part) => [...reader.read(part)]);
const onLane = (lane?: PeerLane.CONTROL | PeerLane.LOG) => new FrameReader((kind) => limitOf(kind, lane));

describe("frames", () => {
  test("come out as they went in, however the stream is cut into pieces", async () => {
    const frames = fc.array(
      fc.record({ kind: fc.constantFrom(PeerFrame.RAFT, PeerFrame.REPORT), body: fc.uint8Array({ maxLength: 40 }) }),
    );
    await fc.assert(
      fc.property(frames, fc.array(fc.nat(300)), (sent, places) => {
        const stream = Buffer.concat(sent.flatMap(({ kind, body }) => [frameHead(kind, body.length), body]));
        const cuts = [0, ...places.filter((at) => at < stream.length).sort((a, b) => a - b), stream.length];
        const parts = cuts.slice(1).map((end, i) => stream.subarray(cuts[i], end));
        expect(readAll(onLane(PeerLane.LOG), parts)).toEqual(sent);
      }),
      { seed: seedOr(1) },
    );
  });

  test("have bodies of their own: the connection may use its buffer again", () => {
    const part = Buffer.concat([frameHead(PeerFrame.RAFT, 3), Buffer.from("abc")]);
    const [{ body }] = readAll(onLane(PeerLane.LOG), [part]);
    part.fill(0);
    expect(Buffer.from(body).toString()).toBe("abc");
    expect(body.buffer.byteLength, "a payload that is kept holds no other bytes").toBe(3);
  });

  test.each([
    ["HELLO", PeerFrame.HELLO, undefined, bodyBytesMax.hello],
    ["GOODBYE", PeerFrame.GOODBYE, undefined, bodyBytesMax.goodbye],
    ["REPORT", PeerFrame.REPORT, PeerLane.CONTROL, bodyBytesMax.report],
    ["RAFT on the control lane", PeerFrame.RAFT, PeerLane.CONTROL, 64 * 1024],
    ["RAFT on the log lane", PeerFrame.RAFT, PeerLane.LOG, 65 * 1024 * 1024],
  ] as const)("%s has a limit, which the head alone shows", (_, kind, lane, max) => {
    expect(readAll(onLane(lane), [frameHead(kind, max)])).toEqual([]);
    expect(() => readAll(onLane(lane), [frameHead(kind, max + 1)])).toThrow(BadFrame);
  });

  test("of an unknown kind or at a wrong place are refused", () => {
    expect(() => limitOf(99, PeerLane.LOG)).toThrow("a frame of unknown kind 99 on lane LOG");
    expect(() => limitOf(PeerFrame.HELLO, PeerLane.CONTROL)).toThrow("a frame HELLO on lane CONTROL");
    for (const kind of [0, PeerFrame.RAFT, PeerFrame.REPORT]) expect(() => limitOf(kind, undefined)).toThrow(BadFrame);
  });
});
