import { expect, test } from "vitest";
import { type Message, MessageType } from "./contract.js";
import { entryHeadBytes, getU64, keptBit, messageHeaderBytes, setU64 } from "./layout.js";
import { decodeFrame, typeOfFrame } from "./message.js";
import type { ResolvedOptions } from "./options.js";
import { Outbox } from "./outbox.js";
import { PayloadCache } from "./payloads.js";

/** A message without context, snapshot and entries. */
function message(type: MessageType, to: number): Message {
  const bytes = new Uint8Array(messageHeaderBytes + 4);
  new DataView(bytes.buffer).setUint32(0, type, true);
  return { type, to, bytes };
}

/** An outbox whose timer the test runs. */
function outboxOf() {
  const frames: [to: number, frame: Uint8Array][] = [];
  const timer: { run?: () => void } = {};
  const after = (_ms: number, run: () => void) => {
    timer.run = () => {
      timer.run = undefined;
      run();
    };
    return () => {
      timer.run = undefined;
    };
  };
  const options = {
    clock: { after },
    network: { send: (to: number, frame: Uint8Array) => void frames.push([to, frame]) },
  } as unknown as ResolvedOptions;
  const nothing = () => {};
  const outbox = new Outbox(options, new PayloadCache(0), { wanted: nothing, unreachable: nothing, failed: nothing });
  return { outbox, frames, timer };
}

test("a follower hears of committed entries with the next message, or after 5 ms", () => {
  const { outbox, frames, timer } = outboxOf();
  const sent = () => frames.map(([to, frame]) => [to, typeOfFrame(frame)]);
  outbox.send([message(MessageType.Append, 2), message(MessageType.Append, 3), message(MessageType.Append, 2)]);
  expect(sent()).toEqual([]);
  outbox.send([message(MessageType.Heartbeat, 2)]);
  expect(sent()).toEqual([
    [2, MessageType.Append],
    [2, MessageType.Heartbeat],
  ]);
  timer.run?.();
  expect(sent().slice(2)).toEqual([[3, MessageType.Append]]);
  outbox.send([message(MessageType.Append, 3)]);
  outbox.deferred.stop();
  expect(timer.run).toBeUndefined();
});

/** A leader whose entry 10 was committed with follower 2, and without follower 3. */
function leaderOf() {
  const { outbox, frames, timer } = outboxOf();
  outbox.deferred.quorum.acknowledged(2, 10);
  outbox.deferred.quorum.acknowledged(3, 9);
  outbox.deferred.quorum.committed(10);
  /** Sends an entry to both, with the one before it as committed. */
  const propose = (index: number, { size = 1, term = 1 } = {}) => {
    outbox.payloads.put(index, term, new Uint8Array(size).fill(index));
    for (const to of [2, 3]) {
      const bytes = new Uint8Array(messageHeaderBytes + 4 + entryHeadBytes);
      const view = new DataView(bytes.buffer);
      view.setUint32(0, MessageType.Append, true);
      for (const [i, value] of [to, 1, term, 1, index - 1, index - 1].entries()) setU64(view, 8 + 8 * i, value);
      view.setUint32(messageHeaderBytes, 1, true);
      setU64(view, messageHeaderBytes + 4, index);
      setU64(view, messageHeaderBytes + 12, term);
      view.setUint32(messageHeaderBytes + 20, keptBit, true);
      view.setUint32(messageHeaderBytes + 24, size, true);
      outbox.send([{ type: MessageType.Append, to, bytes }]);
    }
  };
  const sent = () =>
    frames.splice(0).map(([to, frame]) => {
      const { message, payloads } = decodeFrame(frame);
      const view = new DataView(message.buffer, message.byteOffset);
      return `to ${to}: ${payloads.map(({ data }) => data[0])} after ${getU64(view, 40)}, commit ${getU64(view, 48)}`;
    });
  return { quorum: outbox.deferred.quorum, timer, propose, sent };
}

test("the follower that the last commit did not need gets small entries in one message", () => {
  const { timer, propose, sent } = leaderOf();
  propose(11);
  propose(12);
  expect(sent()).toEqual(["to 2: 11 after 10, commit 10", "to 2: 12 after 11, commit 11"]);
  timer.run?.();
  expect(sent()).toEqual(["to 3: 11,12 after 10, commit 11"]);
  expect(timer.run).toBeUndefined();
});

test("while entries are committed without it, that follower waits for four rounds", () => {
  const { quorum, timer, propose, sent } = leaderOf();
  const commitTwo = (first: number) => {
    for (const index of [first, first + 1]) {
      propose(index);
      quorum.acknowledged(2, index);
      quorum.committed(index);
    }
    timer.run?.();
    return sent().filter((line) => line.startsWith("to 3"));
  };
  expect([11, 13, 15].flatMap(commitTwo)).toEqual([]);
  expect(commitTwo(17)).toEqual(["to 3: 11,12,13,14,15,16,17,18 after 10, commit 17"]);
});

test("a large entry goes to all at once, with those that waited", () => {
  const { propose, sent } = leaderOf();
  propose(11);
  propose(12, { size: 8 * 1024 });
  expect(sent().slice(2)).toEqual(["to 3: 11,12 after 10, commit 11"]);
});

test.each([
  ["a gap", 13, 1],
  ["another term", 12, 2],
])("messages with %s between them stay apart, in their order", (_, index, term) => {
  const { timer, propose, sent } = leaderOf();
  propose(11);
  propose(index, { term });
  timer.run?.();
  expect(sent().slice(2)).toEqual([
    "to 3: 11 after 10, commit 10",
    `to 3: ${index} after ${index - 1}, commit ${index - 1}`,
  ]);
});

test("when the needed follower is silent, the other one takes its place; a new leader sends to all", () => {
  const { quorum, timer, propose, sent } = leaderOf();
  propose(11);
  timer.run?.();
  quorum.acknowledged(3, 11);
  quorum.committed(11);
  sent();
  propose(12);
  expect(sent()).toEqual(["to 3: 12 after 11, commit 11"]);
  quorum.reset();
  propose(13);
  expect(sent()).toEqual(["to 2: 12,13 after 11, commit 12", "to 3: 13 after 12, commit 12"]);
});
