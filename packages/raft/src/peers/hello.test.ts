import { PeerLane, PeerGoodbye_Reason as Reason } from "@corvo/gen/corvo/internal/v1/peer_pb.js";
import { describe, expect, test } from "vitest";
import { selfOf } from "../../test/support/self.js";
import { BadFrame, bodyBytesMax } from "./frame.js";
import {
  checkHello,
  decodeGoodbye,
  decodeHello,
  encodeGoodbye,
  encodeHello,
  goodbye,
  type PeerStatus,
  type Self,
} from "./hello.js";

const node: PeerStatus = { membership: "member", isDuplicate: false };
/** What member 1 answers to a PeerHello of member 2. */
const respond = (over: Partial<Self> = {}, status: Partial<PeerStatus> = {}, receiver = 1) =>
  checkHello(decodeHello(encodeHello(selfOf(2, over), PeerLane.LOG, receiver)), selfOf(1), { ...node, ...status })
    ?.reason;

describe("HELLO", () => {
  test("carries all that a member says about itself", () => {
    const self = selfOf(Number.MAX_SAFE_INTEGER);
    const { id, ...fields } = self;
    const hello = decodeHello(encodeHello(self, PeerLane.CONTROL, 7));
    expect(hello).toMatchObject({ ...fields, protocol: 2, lane: PeerLane.CONTROL, sender: BigInt(id), receiver: 7n });
  });

  test("of a member is accepted, every other one gets its reason", () => {
    expect(respond()).toBeUndefined();
    expect(respond({ clusterId: "f".repeat(32) })).toBe(Reason.WRONG_CLUSTER);
    expect(respond({ shard: 1 })).toBe(Reason.WRONG_SHARDS);
    expect(respond({ shardCount: 4 })).toBe(Reason.WRONG_SHARDS);
    expect(respond({}, {}, 3)).toBe(Reason.NOT_MEMBER);
    expect(respond({}, { membership: "unknown" })).toBe(Reason.NOT_MEMBER);
    expect(respond({}, { membership: "removed" })).toBe(Reason.REMOVED);
    expect(respond({}, { isDuplicate: true })).toBe(Reason.DUPLICATE);
    expect(respond({ id: 1 })).toBe(Reason.DUPLICATE);
    expect(respond({ engineLevelMax: 1 })).toBe(Reason.TOO_OLD);
  });

  test("a wrong cluster is reported before a removal, and a removal before an old engine", () => {
    const everything = { clusterId: "f".repeat(32), shard: 1, engineLevelMax: 1 };
    expect(respond(everything, { membership: "removed" })).toBe(Reason.WRONG_CLUSTER);
    expect(respond({ engineLevelMax: 1 }, { membership: "removed" })).toBe(Reason.REMOVED);
  });

  test("that cannot be read is a bad frame", () => {
    const good = encodeHello(selfOf(2), PeerLane.LOG, 1);
    for (let length = 0; length < good.length; length++)
      try {
        decodeHello(good.subarray(0, length));
      } catch (error) {
        expect(error).toBeInstanceOf(BadFrame);
      }
    expect(() => decodeHello(new Uint8Array())).toThrow("HELLO names the unknown lane 0");
    expect(() => decodeHello(encodeHello(selfOf(0), PeerLane.LOG, 1))).toThrow("no valid sender");
    expect(() => decodeHello(encodeHello(selfOf(2, { bootId: new Uint8Array(3) }), PeerLane.LOG, 1))).toThrow(
      "HELLO has a boot ID of 3 bytes",
    );
  });

  test("that does not fit names the fields", () => {
    expect(() => encodeHello(selfOf(1, { clientUrl: "x".repeat(5000) }), PeerLane.LOG, 2)).toThrow(/clientUrl/);
  });
});

test("GOODBYE fits into its frame, whatever the message", () => {
  for (const letter of ["x", "€", "💥"]) {
    const bytes = encodeGoodbye(goodbye(Reason.STOPPING, letter.repeat(5000)));
    expect(bytes.length).toBeLessThanOrEqual(bodyBytesMax.goodbye);
    expect(decodeGoodbye(bytes).reason).toBe(Reason.STOPPING);
  }
});
