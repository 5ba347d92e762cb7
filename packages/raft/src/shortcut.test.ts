import { beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { bytes, Cluster, type Machine } from "../test/support/cluster.js";
import { coreModule } from "../test/support/core.js";
import { MessageType } from "./contract.js";
import { WasmRaftCore } from "./core.js";
import type { RaftNode } from "./index.js";
import { acknowledgementOf, appendOf, decodeFrame, encodeFrame } from "./message.js";

beforeAll(async () => {
  await coreModule();
}, 120_000);

/** Three members that have applied one entry, right after a heartbeat. `needed`: the follower that gets the next entry at once. */
async function steady() {
  const cluster = await Cluster.started([1, 2, 3]);
  const leader = await cluster.leader();
  leader.node?.propose(bytes("a"));
  await cluster.clock.until(() => cluster.machines.every(({ state }) => state.length === 1));
  const frames: ReturnType<typeof decodeFrame>[] = [];
  cluster.network.onFrame = (_from, _to, frame) => void frames.push(decodeFrame(frame));
  await cluster.clock.until(() => frames.filter(({ type }) => type === MessageType.HeartbeatResponse).length === 2);
  await cluster.clock.advance(5);
  frames.length = 0;
  const [needed, spare] = cluster.machines.filter((machine) => machine !== leader);
  return { cluster, leader, needed, spare, frames };
}

function watch(name: "step" | "proposeSizes") {
  const spy = vi.spyOn(WasmRaftCore.prototype, name);
  onTestFinished(() => spy.mockRestore());
  return spy;
}

const nodeOf = ({ node }: Machine) => node as RaftNode;

test("a leader sends and writes an entry before it calls the core, and sends it once", async () => {
  const { cluster, leader, needed, frames } = await steady();
  const proposals = watch("proposeSizes");
  const callsWhenSent: number[] = [];
  const { onFrame } = cluster.network;
  cluster.network.onFrame = (from, to, frame) => {
    callsWhenSent.push(proposals.mock.calls.length);
    onFrame(from, to, frame);
  };
  const appends = leader.log?.appends ?? 0;
  nodeOf(leader).propose(bytes("b"));
  expect([callsWhenSent[0], proposals.mock.calls.length]).toEqual([0, 1]);
  await cluster.clock.until(() => cluster.machines.every(({ state }) => state.length === 2));
  expect(frames.filter(({ to, payloads }) => to === needed.id && payloads.length > 0)).toHaveLength(1);
  expect(leader.log?.appends).toBe(appends + 1);
});

test("a follower acknowledges each entry once, and its core gets several together", async () => {
  const { cluster, leader, needed, frames } = await steady();
  const steps = watch("step");
  const first = nodeOf(leader).lastIndex + 1;
  for (const value of ["b", "c"]) {
    nodeOf(leader).propose(bytes(value));
    await cluster.clock.until(() => leader.state.includes(value));
  }
  const appendsFor = () =>
    steps.mock.calls.filter(([message]) => message[0] === MessageType.Append && message[8] === needed.id);
  expect([appendsFor().length, nodeOf(needed).lastIndex]).toEqual([0, first + 1]);
  await cluster.clock.until(() => needed.state.length === 3);
  expect(appendsFor()).toHaveLength(2); // the entries, and the last commit index
  const acknowledgement = acknowledgementOf(needed.id, leader.id, { term: nodeOf(leader).term, index: first });
  expect(frames.filter(({ message }) => Buffer.compare(message, acknowledgement.bytes) === 0)).toHaveLength(1);
});

test("a follower with a slow disk acknowledges only what is durable", async () => {
  const { cluster, leader, frames } = await steady();
  const syncs: (() => void)[] = [];
  cluster.latency = (done) => void syncs.push(done);
  nodeOf(leader).propose(bytes("b"));
  await cluster.clock.advance(30);
  expect(frames.filter(({ type }) => type === MessageType.AppendResponse)).toEqual([]);
  for (const done of syncs) done();
  await cluster.clock.until(() => leader.state.length === 2);
});

/** A follower whose messages the test makes, with an entry that it has acknowledged and its core does not know. */
async function withGroup() {
  const cluster = new Cluster([1, 2, 3]);
  const machine = cluster.machine(1);
  const sent: ReturnType<typeof decodeFrame>[] = [];
  let deliver: ((from: number, frame: Uint8Array) => boolean) | undefined;
  const node = await machine.start({
    network: { send: (_to, frame) => void sent.push(decodeFrame(frame)), onMessage: (receive) => (deliver = receive) },
  });
  const append = (term: number, after: { index: number; term: number }) => {
    const entry = { index: after.index + 1, term, type: 0, data: bytes("x") };
    deliver?.(2, encodeFrame(appendOf(2, 1, after, entry, 1).bytes, [entry.data]));
  };
  append(2, { index: 1, term: 1 });
  await cluster.clock.advance(1);
  const steps = watch("step");
  append(2, { index: 2, term: 2 });
  expect([steps.mock.calls.length, sent.length, node.lastIndex]).toEqual([0, 2, 3]);
  sent.length = 0;
  return { machine, node, sent, append, deliver: (from: number, frame: Uint8Array) => deliver?.(from, frame) };
}

const rejects = ({ message }: ReturnType<typeof decodeFrame>): boolean => (message[4] & 1) !== 0;

test("a candidate without an acknowledged entry gets no vote, although the core did not know it yet", async () => {
  const { sent, deliver } = await withGroup();
  // A vote request for a log that ends at entry 2. Its context is that of a transfer, so a known leader is no reason to ignore it.
  const context = bytes("CampaignTransfer");
  const head = appendOf(3, 1, { index: 2, term: 2 }, { index: 0, term: 3, type: 0, data: context }, 0).bytes;
  const request = Uint8Array.of(...head.subarray(0, 72), context.length, 0, 0, 0, ...context, 0, 0, 0, 0);
  request.set([MessageType.Vote, 0, 0, 0, 2]);
  deliver(3, encodeFrame(request));
  expect(sent.map((frame) => [frame.type, rejects(frame)])).toEqual([[MessageType.VoteResponse, true]]);
});

test.each([
  ["a gap before it", 2, { index: 4, term: 2 }],
  ["another term before it", 2, { index: 3, term: 1 }],
  ["an older term", 1, { index: 3, term: 2 }],
])("an entry with %s is not written", async (_, term, after) => {
  const { machine, node, append } = await withGroup();
  append(term, after);
  expect([node.lastIndex, machine.disk.entries.at(-1)?.index, machine.fatal]).toEqual([3, 3, undefined]);
});

test("the entry of a later term is written with that term", async () => {
  const { machine, append } = await withGroup();
  append(3, { index: 3, term: 2 });
  expect([machine.disk.hardState?.term, machine.disk.entries.at(-1)?.index, machine.fatal]).toEqual([3, 4, undefined]);
});

test("during a transfer of leadership, a proposal is dropped and nothing is sent", async () => {
  const { cluster, leader, spare, frames } = await steady();
  cluster.network.cut(leader.id, spare.id);
  nodeOf(leader).transferLeader(spare.id);
  expect([nodeOf(leader).propose(bytes("b")), nodeOf(leader).propose(bytes("c"))]).toEqual([undefined, undefined]);
  expect([leader.fatal, frames.flatMap(({ payloads }) => payloads)]).toEqual([undefined, []]);
});

test("a member stops if its core does not append what was sent; the outcome is then not known", async () => {
  const { leader } = await steady();
  watch("proposeSizes").mockImplementation(() => {});
  expect(nodeOf(leader).propose(bytes("b"))).toBeDefined();
  expect(leader.fatal?.message).toMatch(/the core has not appended entry \d+, which is already in the log/);
});
