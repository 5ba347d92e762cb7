import { beforeAll, expect, test } from "vitest";
import { bytes, Cluster } from "../test/support/cluster.js";
import { coreModule } from "../test/support/core.js";
import { message } from "../test/support/message.js";
import { confOf, MessageType } from "./contract.js";
import type { RaftNodeOptions } from "./index.js";
import { setU64, u64At } from "./layout.js";
import { decodeFrame, encodeFrame, type Frame, withSnapshot } from "./message.js";

// A follower whose messages the tests make, to reach moments in which its core does not know its newest entries.

beforeAll(async () => {
  await coreModule();
});

/** Default: an append message of member 2 in term 2. `after`, `afterTerm`: the entry before its first, or the last one of a candidate. */
interface Sent {
  type?: MessageType;
  from?: number;
  term?: number;
  after: number;
  afterTerm?: number;
  commit?: number;
  entries?: { term?: number; type?: number; data: Uint8Array }[];
  context?: string;
}

const command = { data: bytes("x") };
/** ConfChangeV2 with these changes, each a type and a member. */
const change = (...changes: [number, number][]) => ({
  type: 2,
  data: Uint8Array.from(changes.flatMap(([type, id]) => [0x12, 4, 0x08, type, 0x10, id])),
});

function frameOf({ type = MessageType.Append, from = 2, term = 2, after, entries = [command], ...more }: Sent) {
  const parts = entries.map((entry, i) => ({ index: after + 1 + i, term, type: 0, ...entry }));
  const head = message(type, from, 1, parts, new Uint8Array(bytes(more.context ?? "")));
  for (const [i, value] of [term, more.afterTerm ?? 2, after, more.commit ?? 1].entries())
    setU64(new DataView(head.buffer, head.byteOffset), 24 + 8 * i, value);
  return encodeFrame(
    head,
    parts.filter((part) => part.type === 0).map(({ data }) => data),
  );
}

/** Returns a follower that has entry 2 in term 2. */
async function follower(options: Partial<RaftNodeOptions> = {}) {
  const cluster = new Cluster([1, 2, 3]);
  const machine = cluster.machine(1);
  const responses: Frame[] = [];
  let receive: ((from: number, frame: Uint8Array) => boolean) | undefined;
  const node = await machine.start({
    network: { send: (_to, frame) => void responses.push(decodeFrame(frame)), onMessage: (given) => (receive = given) },
    ...options,
  });
  const deliver = (sent: Sent) => receive?.(sent.from ?? 2, frameOf(sent));
  deliver({ after: 1, afterTerm: 1 });
  await cluster.clock.advance(1);
  responses.length = 0;
  const slowDisk = () => {
    cluster.latency = (done) => void cluster.clock.after(5, done);
  };
  return { clock: cluster.clock, machine, node, answers: responses, deliver, slowDisk };
}

/** Returns a follower that has also acknowledged entry 3, and knows that entry 2 is committed. */
async function withUncommittedEntry(options: Partial<RaftNodeOptions> = {}) {
  const one = await follower(options);
  one.deliver({ after: 2, commit: 2 });
  await one.clock.advance(1);
  expect([one.answers.splice(0).length, one.node.lastIndex, one.node.commitIndex]).toEqual([1, 3, 2]);
  return one;
}

const rejects = (frame: Frame): boolean => (frame.message[4] & 1) !== 0;
const indexOf = (frame: Frame): number => u64At(frame.message, 40);

test("a candidate without an acknowledged entry gets no vote", async () => {
  const { clock, answers: responses, deliver } = await withUncommittedEntry();
  // With this context, a known leader is no reason to ignore the request.
  deliver({ type: MessageType.Vote, from: 3, term: 3, after: 2, entries: [], context: "CampaignTransfer" });
  await clock.advance(1);
  expect(responses.map((frame) => [frame.type, rejects(frame)])).toEqual([[MessageType.VoteResponse, true]]);
});

test("when its leader is lost, it campaigns with the whole log", async () => {
  const { clock, machine, node, answers: responses } = await withUncommittedEntry();
  node.leaderLost(0);
  await clock.until(() => responses.length > 0);
  expect([responses[0].type, indexOf(responses[0]), machine.fatal]).toEqual([MessageType.PreVote, 3, undefined]);
});

test("so it does when its election timeout ends", async () => {
  const { clock, machine, answers: responses } = await withUncommittedEntry({ tickMs: 1, electionTicks: 4 });
  await clock.until(() => responses.length > 0);
  expect([responses[0].type, indexOf(responses[0]), machine.fatal]).toEqual([MessageType.PreVote, 3, undefined]);
});

test.each([
  ["it does not campaign against a candidate that it has just voted for", MessageType.Vote, false],
  ["it campaigns in its turn if another node has only asked for pre-votes", MessageType.PreVote, true],
])("%s", async (_, type, campaigns) => {
  const { clock, node, answers: sent, deliver } = await withUncommittedEntry();
  node.leaderLost(1);
  deliver({ type, from: 3, term: 3, after: 3, entries: [] });
  await clock.advance(node.coreTimeoutMs / 5);
  expect(rejects(sent[0])).toBe(false);
  expect(sent.some((frame) => frame.type === MessageType.PreVote)).toBe(campaigns);
});

test("it campaigns before its election timeout if the candidate that it has voted for does not win", async () => {
  const { clock, node, answers: sent, deliver } = await withUncommittedEntry();
  node.leaderLost(1);
  deliver({ type: MessageType.Vote, from: 3, term: 3, after: 3, entries: [] });
  await clock.advance(node.coreTimeoutMs * 0.7);
  expect(sent.map(({ type }) => type)).toEqual([MessageType.VoteResponse, MessageType.PreVote, MessageType.PreVote]);
});

test("it applies a new entry that is already committed", async () => {
  const { clock, node, deliver } = await withUncommittedEntry();
  deliver({ after: 3, commit: 4 });
  await clock.advance(1);
  expect(node.appliedIndex).toBe(4);
});

test("after a slow write, it acknowledges as soon as the entry is durable", async () => {
  const { clock, answers: responses, deliver, slowDisk } = await withUncommittedEntry();
  slowDisk();
  deliver({ after: 3 });
  await clock.advance(4);
  expect(responses).toEqual([]);
  await clock.advance(1);
  expect(responses.map(indexOf)).toEqual([4]);
});

test.each<[string, Sent]>([
  ["a gap before it", { after: 4 }],
  ["another term before it", { after: 3, afterTerm: 1 }],
  ["an older term", { after: 3, term: 1 }],
])("an entry with %s is not written", async (_, sent) => {
  const { machine, node, deliver } = await withUncommittedEntry();
  deliver(sent);
  expect([node.lastIndex, machine.disk.entries.at(-1)?.index, machine.fatal]).toEqual([3, 3, undefined]);
});

test.each<[string, Sent, number]>([
  ["the entry of a later term, with that term", { after: 3, term: 3 }, 4],
  ["a command with a change of members behind it", { after: 3, entries: [command, change([3, 4])] }, 5],
])("it writes %s", async (_, sent, last) => {
  const { clock, machine, deliver } = await withUncommittedEntry();
  deliver(sent);
  await clock.advance(20);
  const { disk, fatal } = machine;
  expect([disk.hardState?.term, disk.entries.at(-1)?.index, fatal]).toEqual([sent.term ?? 2, last, undefined]);
});

test("it acknowledges an entry of an earlier term in the current one", async () => {
  const { clock, machine, answers: responses, deliver } = await withUncommittedEntry();
  deliver({ type: MessageType.Heartbeat, term: 3, after: 0, entries: [] });
  deliver({ after: 3, term: 3, entries: [{ ...command, term: 2 }] });
  await clock.advance(20);
  const acknowledgements = responses.filter(({ type }) => type === MessageType.AppendResponse);
  expect([acknowledgements.map(({ term }) => term), machine.fatal]).toEqual([[3], undefined]);
});

test("a leader that it had forgotten is its leader again", async () => {
  const { clock, machine, node, deliver } = await withUncommittedEntry();
  node.leaderLost(0);
  deliver({ after: 3 });
  await clock.advance(20);
  expect([node.leaderId, node.lastIndex, machine.fatal]).toEqual([2, 4, undefined]);
});

test.each([
  ["a new learner", [change([3, 4])], false],
  ["a new learner, on a slow disk", [change([3, 4])], true],
  ["the end of a joint change", [change([0, 4], [0, 5]), change()], false],
])("a change of members is not applied after a later snapshot: %s", async (_, changes, isSlow) => {
  const { clock, machine, node, deliver, slowDisk } = await follower();
  for (const [i, entry] of changes.entries()) deliver({ after: 2 + i, commit: 2 + i, entries: [entry] });
  await clock.advance(1);
  if (isSlow) slowDisk();
  deliver({ after: 2 + changes.length, commit: 2 + changes.length });
  const offer = decodeFrame(frameOf({ type: MessageType.Snapshot, after: 0, entries: [] })).message;
  const conf = confOf(1, 2, 3, 4, 5);
  const installed = node.installSnapshot(encodeFrame(withSnapshot(offer, { index: 50, term: 2, conf })));
  await clock.advance(100);
  expect([await installed, machine.fatal, node.nodes, node.status().conf]).toEqual([true, undefined, conf, conf]);
});
