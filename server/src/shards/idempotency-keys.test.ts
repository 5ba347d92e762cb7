import { setImmediate } from "node:timers/promises";
import { Engine, NoteKind } from "@corvo/engine";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeNote, encodeNotesCommand } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { encodeEnqueueRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { EntryWriter, ManualClock, shardOfQueue, Verb } from "@corvo/protocol";
import { type Command, internalCommand, outcomeUnknown, Replica, type Reply } from "@corvo/replica";
import { expect, test } from "vitest";
import { IdempotencyKeys } from "./idempotency-keys.js";
import { answerQuery, type Query } from "./query.js";
import { stringField } from "./wire.js";

const dayMs = 86_400_000;
const withoutArchive = { archive: {} as never, archiveRecordOverheadBytes: 0, archiveSegmentBytesMax: 1 << 20 };

/** A shard whose next enqueue can stay on its way. */
class Shard {
  readonly engine: Engine;
  readonly call = Replica.prototype.call;
  serving = true;
  nowMs = 1_800_000_000_000;
  private hold: ((held: [Command, Reply]) => void) | undefined;

  constructor(shard: number) {
    this.engine = new Engine({ ...withoutArchive, shard, shards: 2 });
  }

  async query(asked: Query) {
    return answerQuery(this as never, asked);
  }

  holdNext(): Promise<[Command, Reply]> {
    return new Promise((resolve) => {
      this.hold = resolve;
    });
  }

  submit(command: Command, reply: Reply): void {
    if (this.hold !== undefined && command.verb === Verb.ENQUEUE) {
      this.hold([command, reply]);
      this.hold = undefined;
      return;
    }
    const entry = new EntryWriter().start(this.nowMs);
    entry.add(command);
    this.engine.apply(entry.finish(), this.engine.appliedIndex + 1, 1, {
      answer: (_, bytes, granted) => reply.answer(bytes, granted),
      refused: (_, refusal) => reply.refused(refusal),
    });
  }
}

/** The ID of the job, or the reason of the refusal. */
function add(node: IdempotencyKeys, shard: number, idempotencyKey = "k"): Promise<string> {
  const w = new Writer(64);
  const queue = [..."abcd"].find((name) => shardOfQueue(Buffer.from(name), 2) === shard);
  encodeEnqueueRequest(w, { queue, idempotencyKey });
  return new Promise((resolve) =>
    node.submit(shard, internalCommand(Verb.ENQUEUE, w.copy()), {
      answer: (bytes) => resolve(stringField(bytes, 1)),
      refused: ({ reason }) => resolve(reason),
    }),
  );
}

/** The first enqueue of a node is on its way to shard 0. */
async function onItsWay() {
  const shards = [new Shard(0), new Shard(1)];
  const node = new IdempotencyKeys(shards, shards, new ManualClock());
  const holding = shards[0].holdNext();
  const first = add(node, 0);
  const [command, reply] = await holding;
  return { shards, node, first, command, reply, jobs: () => shards.map(({ engine }) => engine.liveJobs) };
}

test("a command waits for another one with its key, and only for that", async () => {
  const { shards, node, first, command, reply, jobs } = await onItsWay();
  const second = add(node, 1);
  await add(node, 1, "other");
  await setImmediate();
  shards[0].submit(command, reply);
  expect(await second).toBe(await first);
  expect(jobs()).toEqual([1, 1]);
});

test("notes wait for the command with their key that runs, and pass those that wait", async () => {
  const { shards, node, command, reply } = await onItsWay();
  const [job, note, notes] = [new Writer(64), new Writer(64), new Writer(64)];
  encodeEnqueueRequest(job, { idempotencyKey: "k" });
  encodeNote(note, { kind: NoteKind.runSlot, seq: 1, request: job.copy() });
  encodeNotesCommand(notes, { source: 1, first: 1, notes: [note.copy()] });
  const ended: string[] = [];
  const all = [
    add(node, 1).then(() => ended.push("caller")),
    node.bring(1, internalCommand(Verb.NOTES, notes.copy()), [note.copy()]).then(() => ended.push("notes")),
  ];
  await setImmediate();
  expect(ended).toEqual([]);
  shards[0].submit(command, reply);
  await Promise.all(all);
  expect(ended).toEqual(["notes", "caller"]);
});

test.each([true, false])("a key has one job after an unknown outcome; the command arrives late: %s", async (isLate) => {
  const { shards, node, first, command, reply, jobs } = await onItsWay();
  if (!isLate) await shards[0].call(command);
  const second = add(node, 1);
  reply.refused(outcomeUnknown());
  expect([await first, await second]).toEqual(["OUTCOME_UNKNOWN", expect.stringMatching(/^job_/)]);
  if (isLate) await shards[0].call(command);
  expect(jobs()).toEqual(isLate ? [0, 1] : [1, 0]);
});

test.each([true, false])("a late command of a former leader adds no job; it knows of the next: %s", async (knows) => {
  const { shards, first, command, reply, jobs } = await onItsWay();
  const id = await add(new IdempotencyKeys(shards, shards, new ManualClock()), 1);
  shards[0].serving = !knows;
  shards[0].submit(command, reply);
  expect(await first).toBe(knows ? "NOT_LEADER" : id);
  expect(jobs()).toEqual([0, 1]);
});

test("a copy ends with its key, and the next job replaces the first one in all shards", async () => {
  const shards = [new Shard(0), new Shard(1)];
  const node = new IdempotencyKeys(shards, shards, new ManualClock());
  const first = await add(node, 0);
  shards[1].nowMs += dayMs - 1;
  expect(await add(node, 1)).toBe(first);
  shards[1].nowMs++;
  const next = await add(node, 1);
  expect(next).not.toBe(first);
  expect(await add(node, 0)).toBe(next);
});
