import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeStateHashCommand } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { encodePauseQueueRequest } from "@corvo/gen/corvo/v1/queue_fast.js";
import { encodeEnqueueBatchRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { EntryWriter, Verb } from "@corvo/protocol";
import { expect, test, vi } from "vitest";
import { ChunkKind, ObjectType, ObjectWriter, writeChunk } from "../src/core/snapshot/format.js";
import { Archive } from "../src/core/tables/archive.js";
import { Engine, InvariantBroken } from "../src/index.js";
import { Bench, stream } from "./kit.js";

function filled(jobs: number): Bench {
  const bench = new Bench();
  const w = new Writer();
  encodeEnqueueBatchRequest(w, {
    jobs: Array.from({ length: 1000 }, (_, i) => ({
      queue: `q${i % 3}`,
      payloadJson: `{"n":${i}}`,
      expireAfter: i % 2 === 0 ? "1h" : "",
    })),
  });
  const body = w.copy();
  for (let left = jobs; left > 0; left -= 1000) bench.applyAll([{ verb: Verb.ENQUEUE_BATCH, body }]);
  return bench;
}

function chunksOf(engine: Engine): Uint8Array[] {
  const cut = engine.cut();
  const chunks: Uint8Array[] = [];
  for (let chunk = cut.next(); chunk !== undefined; chunk = cut.next()) chunks.push(chunk);
  cut.release();
  return chunks;
}

test("chunks are at most 512 KiB and a little, and give the same state", async () => {
  const bench = filled(30_000);
  const chunks = chunksOf(bench.engine);
  for (const chunk of chunks) expect(chunk.length).toBeLessThanOrEqual(512 * 1024 + 64);
  const restored = await Engine.restore(bench.options, stream(chunks));
  restored.checkInvariants();
  expect(restored.contentDigest()).toBe(bench.engine.contentDigest());
  expect(restored.appliedIndex).toBe(bench.engine.appliedIndex);
  expect(restored.appliedTerm).toBe(1);
  expect(restored.takeReady().sort()).toEqual(["q0", "q1", "q2"]);
  // as they are read from files
  const odd = chunks.map((chunk) => Buffer.concat([Buffer.alloc(1), chunk, Buffer.alloc(2)]).subarray(1, -2));
  expect((await Engine.restore(bench.options, stream(odd))).contentDigest()).toBe(bench.engine.contentDigest());
});

test("a snapshot without the general retention period is rejected", async () => {
  const bench = filled(1000);
  const { save } = Archive.prototype;
  const older = vi.spyOn(Archive.prototype, "save").mockImplementation(function (this: Archive) {
    return save.call(this).toSpliced(6, 1);
  });
  const chunks = chunksOf(bench.engine);
  older.mockRestore();
  await expect(Engine.restore(bench.options, stream(chunks)).then(() => {})).rejects.toThrow("an older build");
});

test("chunks may be Buffers whose memory is used again, as those of a backup are", async () => {
  const bench = filled(3000);
  const chunks = chunksOf(bench.engine);
  async function* reused(): AsyncGenerator<Uint8Array> {
    const memory = Buffer.alloc(1024 * 1024);
    for (const chunk of chunks) {
      memory.set(chunk, 3);
      yield memory.subarray(3, 3 + chunk.length);
      memory.fill(0xff);
    }
  }
  const restored = await Engine.restore(bench.options, reused());
  restored.checkInvariants();
  expect(restored.contentDigest()).toBe(bench.engine.contentDigest());
});

test("a snapshot that is not whole, or not one, is refused", async () => {
  const bench = filled(3000);
  const chunks = chunksOf(bench.engine);
  const restore = (given: Uint8Array[]) => Engine.restore(bench.options, stream(given));
  await expect(restore([])).rejects.toThrow(InvariantBroken);
  for (let missing = 0; missing < chunks.length; missing++) {
    await expect(restore(chunks.filter((_, i) => i !== missing))).rejects.toThrow(InvariantBroken);
    await expect(restore(chunks.slice(0, missing))).rejects.toThrow(InvariantBroken);
  }
  await expect(restore([...chunks, chunks[chunks.length - 1]])).rejects.toThrow(InvariantBroken);
  const other = chunks[0].slice();
  other[3] ^= 1; // the magic number contains the version
  await expect(restore([other, ...chunks.slice(1)])).rejects.toThrow("not one of a snapshot of this version");
});

test("a queue that begins with a row far behind the last one is refused before memory is taken for it", async () => {
  const bench = filled(3000);
  const chunks = chunksOf(bench.engine).map((chunk) => Buffer.from(chunk));
  const objects = chunks.find((chunk) => chunk.includes("q1"))!;
  const firstList = objects.indexOf("q1") + 2 + 16; // after the name and three other fields
  for (let list = 0; list < 3; list++) objects.writeInt32LE(0x7f7f7f7f, firstList + 12 * list);
  await expect(Engine.restore(bench.options, stream(chunks))).rejects.toThrow("has invalid rows");
});

test.each(["queue", "worker"] as const)(
  "a %s with a huge number is refused before memory is taken for it",
  async (type) => {
    const bench = new Bench();
    const w = new ObjectWriter();
    w.begin(ObjectType[type]);
    w.u32(2 ** 32 - 1);
    w.append(new Uint8Array(1024));
    w.end();
    const { chunk } = writeChunk(ChunkKind.objects, w.pos, 0, w.pos);
    chunk.set(w.copy(), chunk.length - w.pos);
    const restored = Engine.restore(bench.options, stream([chunksOf(bench.engine)[0], chunk]));
    await expect(restored).rejects.toThrow(`a ${type} has the number 4294967295`);
  },
);

test("a cut that is given up leaves nothing behind; two at a time are not served", () => {
  const bench = filled(2000);
  const cut = bench.engine.cut();
  cut.next();
  expect(() => bench.engine.cut()).toThrow(InvariantBroken);
  cut.release();
  cut.release();
  expect(chunksOf(bench.engine).length).toBeGreaterThan(2);
});

test("clearing and destroying many jobs takes no entry long: at most 1,000 rows are swept by each", () => {
  const bench = filled(9000);
  const name = (queue: string): Uint8Array => {
    const w = new Writer();
    encodePauseQueueRequest(w, { name: queue });
    return w.copy();
  };
  bench.applyAll([{ verb: Verb.CLEAR_QUEUE, body: name("q0") }]);
  bench.applyAll([{ verb: Verb.DESTROY_QUEUE, body: name("q1") }]);
  expect(bench.engine.liveJobs).toBe(2997);
  let ticks = 0;
  for (; bench.engine.nextTimerMs() <= bench.nowMs; ticks++) {
    bench.applyAll([{ verb: Verb.TICK }]);
    bench.engine.checkInvariants();
  }
  expect(ticks).toBe(5); // 6,003 rows, of which each of the two commands removed 1,000
  expect(bench.engine.liveJobs).toBe(2997);
});

test("the hash of another state at a known index stops the replica; an unknown index does not", () => {
  const bench = filled(1000);
  const { low, high } = bench.engine.stateHash;
  const apply = (index: number, hashLow: number) => {
    const entry = new EntryWriter().start(bench.nowMs);
    entry.add({ verb: Verb.STATE_HASH, body: hashBody(index, hashLow, high) });
    bench.engine.apply(entry.finish(), ++bench.index, 1);
  };
  apply(1, low);
  apply(777, low + 1);
  expect(() => apply(1, low + 1)).toThrow(InvariantBroken);
});

function hashBody(index: number, hashLow: number, hashHigh: number): Uint8Array {
  const w = new Writer();
  encodeStateHashCommand(w, { index, hashLow, hashHigh });
  return w.copy();
}
