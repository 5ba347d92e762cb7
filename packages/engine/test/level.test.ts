import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { EntryWriter, Verb } from "@corvo/protocol";
import { OtherVersion } from "@corvo/protocol/formats";
import { expect, test } from "vitest";
import { encode } from "../src/core/tables/bytes.js";
import { readCopy } from "../src/features/undelete/copies.js";
import { Engine, type OfferedJob } from "../src/index.js";
import { Bench, stream } from "./kit.js";

const optionsOf = (levelMax: number) => ({ ...new Bench().options, levelMax });
const entryOf = (level: number) => new EntryWriter().start(1, level).finish();

function chunksOf(engine: Engine, meanwhile = () => {}): Uint8Array[] {
  const cut = engine.cut();
  meanwhile();
  const chunks: Uint8Array[] = [];
  for (let chunk = cut.next(); chunk !== undefined; chunk = cut.next()) chunks.push(chunk);
  cut.release();
  return chunks;
}

test("the state has the highest level of its entries, and one that the program does not know changes nothing", () => {
  const engine = new Engine(optionsOf(2));
  const levels = [1, 2, 1].map((level, i) => {
    engine.apply(entryOf(level), i + 1, 1);
    return engine.level;
  });
  expect(levels).toEqual([1, 2, 2]);
  expect(() => engine.apply(entryOf(3), 4, 1)).toThrow(OtherVersion);
  expect([engine.level, engine.appliedIndex]).toEqual([2, 3]);
});

test("a snapshot has the level of the moment when it was taken", async () => {
  const engine = new Engine(optionsOf(2));
  const before = chunksOf(engine, () => engine.apply(entryOf(2), 1, 1));
  const after = chunksOf(engine);
  expect((await Engine.restore(optionsOf(1), stream(before))).level).toBe(1);
  expect((await Engine.restore(optionsOf(2), stream(after))).level).toBe(2);
  await expect(Engine.restore(optionsOf(1), stream(after))).rejects.toThrow(OtherVersion);
});

test.each([1, 2])("a copy for undelete has the level %i of its data, whatever the program supports", (level) => {
  const copies: Uint8Array[] = [];
  const collector = {
    offer: (job: OfferedJob) => void copies.push(job.copyWorkflow()[0].copy!),
    undeleted() {},
    recordsOf: () => [],
  };
  const engine = new Engine({ ...optionsOf(2), collector });
  const entry = new EntryWriter().start(1, level);
  const body = encode(EnqueueRequestSchema, { queue: "mail" });
  entry.add({ verb: Verb.ENQUEUE, flags: 0, namespace: "", principal: "", requestHash: undefined, body });
  engine.apply(entry.finish(), 1, 1);
  engine.offerAllJobs();
  expect(readCopy(copies[0], level)).toBeDefined();
  expect(readCopy(copies[0], level - 1)).toBeUndefined();
});
