import { create, toBinary } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeRemoveMemberCommand } from "@corvo/gen/corvo/internal/v1/member_fast.js";
import { MemberCommandSchema } from "@corvo/gen/corvo/internal/v1/member_pb.js";
import { limits, Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { Engine, Standing } from "../src/index.js";
import { Bench, stream } from "./kit.js";

function memberBench() {
  const bench = new Bench();
  const set = (id: number, name = `n${id}`, version = "1", more = {}) => {
    const addresses = { peerAddress: `${name}:9400`, clientUrl: `http://${name}:8080` };
    const command = create(MemberCommandSchema, { id: BigInt(id), name, version, ...addresses, ...more });
    return bench.apply({ verb: Verb.SET_MEMBER, body: toBinary(MemberCommandSchema, command) }).refusal;
  };
  const remove = (id: number) => {
    const w = new Writer();
    encodeRemoveMemberCommand(w, { id });
    return bench.apply({ verb: Verb.REMOVE_MEMBER, body: w.copy() }).refusal;
  };
  const list = (engine = bench.engine) =>
    engine.memberRecords().map(({ id, name, version, standing }) => `${id} ${name} ${version} ${Standing[standing]}`);
  return { bench, set, remove, list };
}

test("members are kept with what was last said about them, and former ones stay known", async () => {
  const { bench, set, remove, list } = memberBench();
  for (const id of [1, 2, 3]) expect(set(id)).toBeUndefined();
  expect(set(2, "n2", "2")).toBeUndefined();
  expect([remove(3), remove(3), remove(9)]).toEqual([undefined, undefined, undefined]);
  const expected = ["1 n1 1 member", "2 n2 2 member", "3 n3 1 leaving"];
  expect(list()).toEqual(expected);
  expect(set(3)).toMatchObject({
    reason: "WRONG_STATE",
    message:
      "Node 3 was removed from the cluster, and node IDs cannot be reused. Join it again with an empty data directory.",
  });

  const cut = bench.engine.cut();
  const chunks: Uint8Array[] = [];
  for (let chunk = cut.next(); chunk !== undefined; chunk = cut.next()) chunks.push(chunk);
  cut.release();
  expect(list(await Engine.restore(bench.options, stream(chunks)))).toEqual(expected);
});

test("a new ID under a known name takes the place of that member, also when there are as many as possible", () => {
  const { set, list } = memberBench();
  for (let id = 1; id <= limits.membersMax; id++) expect(set(id)).toBeUndefined();
  expect(set(99)).toMatchObject({
    reason: "QUOTA_EXCEEDED",
    message: "The cluster already has 16 nodes, which is the limit. Remove a node first.",
  });
  expect(set(99, "n4")).toBeUndefined();
  expect(list().filter((one) => one.includes(" n4 "))).toEqual(["4 n4 1 replaced", "99 n4 1 member"]);
  expect(set(4)).toMatchObject({ reason: "WRONG_STATE" });
});

test("a state that is restored from a backup belongs to another cluster, without these members", () => {
  const { bench, set, remove, list } = memberBench();
  for (const id of [1, 2, 3]) set(id);
  remove(2);
  bench.engine.restoredFromBackup(1000, "old");
  expect(list()).toEqual([]);
  expect(set(2)).toBeUndefined();
});

test("a node's settings are kept until it, or the node that replaces it, reports others", () => {
  const { bench, set } = memberBench();
  set(1, "a", "1", { settings: { retention: "9000" } });
  set(1, "a", "2");
  set(2, "a");
  expect(bench.engine.memberRecords()[1].settings).toEqual({ retention: "9000" });
  set(2, "a", "1", { settings: { retention: "1000" } });
  expect(bench.engine.memberRecords()[1].settings).toEqual({ retention: "1000" });
});
