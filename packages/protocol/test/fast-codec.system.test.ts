// Compares the fast codec with protobuf-es: both accept the same bytes, read the same values, and write the same bytes
// for the same values.
import { create, type DescMessage, getExtension, toBinary } from "@bufbuild/protobuf";
import { MessageOptionsSchema } from "@bufbuild/protobuf/wkt";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { message as messageRules } from "@corvo/gen/corvo/options/v1/options_pb.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { describe, expect, test } from "vitest";
import { proving, requestedSeed, scaled } from "../../../tools/scale.js";
import { forEachSeed } from "../../../tools/seeded.js";
import { esDecode, fastDecode } from "./fast-codec/decode.js";
import { fastMessages, files, hasWriter } from "./fast-codec/messages.js";
import { factsOf } from "./fast-codec/oracle.js";
import { Dice } from "./fast-codec/random.js";
import { delimited, init, mutated, soup, tag, varint } from "./fast-codec/soup.js";

const messages = [...fastMessages.values()];
/** Number of random inputs for each seed, spread over all messages. */
const rounds = 10_000;

function attempt<T>(run: () => T): { value?: T; error?: unknown } {
  try {
    return { value: run() };
  } catch (error) {
    return { error };
  }
}

const tally = { both: 0, neither: 0, overrun: 0, odd: 0 };

/** Decodes one input with both codecs and checks that only allowed differences occur. */
function compare(desc: DescMessage, list: readonly number[]): void {
  const bytes = Uint8Array.from(list);
  const es = attempt(() => esDecode(desc, bytes));
  const fast = attempt(() => fastDecode(desc, bytes));
  const story = () => `${desc.typeName} ${Buffer.from(bytes).toString("hex")}`;
  if (fast.value === undefined && es.value === undefined) {
    tally.neither++;
    return;
  }
  if (es.value === undefined) {
    // Only if an earlier one of several message fields, strings or map entries is invalid: such bytes are flagged and
    // decoded by protobuf-es.
    if (fast.value?.hasUnknown !== true) throw new Error(`only protobuf-es refuses (${es.error}): ${story()}`);
    return;
  }
  const facts = factsOf(desc, bytes);
  if (fast.value === undefined) {
    tally.overrun++;
    if (!facts.overrun) throw new Error(`only the fast codec refuses (${fast.error}): ${story()}`);
    return;
  }
  tally.both++;
  if (facts.merged) {
    expect(fast.value.hasUnknown, story()).toBe(true);
    return; // only the last of them was read
  }
  if (facts.overrun) {
    // Only in an earlier one of several message fields, where protobuf-es may even skip the later ones. Flagged and
    // decoded by protobuf-es.
    if (!fast.value.hasUnknown) throw new Error(`the fast codec reads past an end: ${story()}`);
    return;
  }
  if (facts.odd) tally.odd++;
  if (fast.value.hasUnknown !== facts.odd) throw new Error(`hasUnknown is ${fast.value.hasUnknown}: ${story()}`);
  if (JSON.stringify(sorted(fast.value.plain)) !== JSON.stringify(sorted(es.value))) {
    expect(fast.value.plain, story()).toEqual(es.value);
  }
}

function sorted(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sorted);
  if (typeof value !== "object" || value === null) return Object.is(value, -0) ? 0 : value;
  return Object.fromEntries(
    Object.entries(value)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, one]) => [key, sorted(one)]),
  );
}

describe(`fast codec and protobuf-es, ${messages.length} messages`, () => {
  test("there is a writer for every message that asked for it", () => {
    const asking = files
      .flatMap((file) => file.messages)
      .filter((desc) => getExtension(desc.proto.options ?? create(MessageOptionsSchema), messageRules)?.fast);
    expect(asking.length).toBeGreaterThan(40);
    for (const desc of asking) expect(hasWriter(desc), desc.typeName).toBe(true);
    expect(messages.length).toBeGreaterThan(40);
  });

  test("the accessors return what protobuf-es decodes", () => {
    const chain = { steps: [{ queue: "first" }, { queue: "second" }] };
    const fields = { queue: "\ufeffmäil", dependsOn: ["a", ""], agent: { maxIterations: 3 }, chain };
    const bytes = toBinary(EnqueueRequestSchema, create(EnqueueRequestSchema, fields));
    const r = new EnqueueRequestReader().read(Uint8Array.of(0, ...bytes, 0), 1, bytes.length + 1);
    expect(r).toMatchObject(fields);
    expect(r.encoded).toEqual(bytes);
    expect([r.hasQueue, r.hasUniqueKey, r.uniqueKey]).toEqual([true, false, ""]);
    expect([r.hasFlow, r.flow.limits]).toEqual([false, []]);
    expect(r.chain.stepsAt(1).queue).toBe("second");
    expect(r.dependsOnBytes).toEqual([Uint8Array.of(97), Uint8Array.of()]);
  });

  test("the bytes of a text stay as they are, even if they are not UTF-8", () => {
    const r = new EnqueueRequestReader().read(Uint8Array.from([...tag(1, 2), ...delimited([0xff])]));
    expect([r.queue, r.queueBytes]).toEqual(["\ufffd", Uint8Array.of(0xff)]);
  });

  test("every wire type for every field number, whole and cut short", () => {
    const bodies = [
      [],
      [1, 65],
      [2, 8, 1],
      [255, 255, 255, 255, 15],
      [...Array(9).fill(255), 1],
      [...Array(10).fill(128), 0],
      [0, 0, 0, 0, 0, 0, 240, 63],
    ];
    // One generator writes all readers, so `npm test` takes a quarter of them.
    for (const { desc } of messages.filter((_, i) => proving || i % 4 === 0)) {
      const numbers = new Set([
        ...[0, 1, 2, 15, 16, 117, 2047, 2048, 536870911],
        ...desc.fields.flatMap((field) => [field.number, field.number + 1]),
      ]);
      for (const no of numbers)
        for (let wireType = 0; wireType < 8; wireType++)
          for (const body of bodies) compare(desc, [...tag(no, wireType), ...body]);
    }
  });

  test("tags and lengths at their limits", () => {
    const queue = delimited([113]);
    for (const { desc } of messages) {
      for (let padding = 0; padding < 10; padding++) compare(desc, [...tag(1, 2, padding), ...queue]);
      for (const length of [0, 1, 2, 127, 128, 2 ** 31 - 1, 2 ** 31, 2 ** 32 - 1, 2 ** 32, 2 ** 35])
        compare(desc, [...tag(1, 2), ...varint(BigInt(length)), 113]);
      compare(desc, [0x8a, 0x80, 0x80, 0x80, 0x10, ...queue]); // a tag of 33 bits
    }
  });

  test("an unknown field in a map entry is skipped, also if its content looks like a key", () => {
    const key = (name: string) => [...tag(1, 2), ...delimited([...Buffer.from(name)])];
    const entry = [...key("a"), ...tag(3, 2), ...delimited(key("b"))];
    const maps = messages.flatMap(({ desc }) => desc.fields.filter(({ fieldKind }) => fieldKind === "map"));
    expect(maps).not.toEqual([]);
    for (const { parent, number } of maps) compare(parent, [...tag(number, 2), ...delimited(entry)]);
  });

  test("groups as deep as they may be, and one deeper", () => {
    for (const { desc } of messages) {
      for (const depth of [1, 97, 98, 99, 100, 101]) {
        const groups = [...Array(depth).fill(tag(900, 3)).flat(), ...Array(depth).fill(tag(900, 4)).flat()];
        compare(desc, groups);
        for (const field of desc.fields) {
          if (field.message && field.fieldKind !== "map")
            compare(desc, [...tag(field.number, 2), ...delimited(groups)]);
          if (field.fieldKind === "map")
            compare(desc, [...tag(field.number, 2), ...delimited([...tag(2, 2), ...delimited(groups)])]);
        }
      }
    }
  });

  test("random soups and their mutations", async () => {
    // Seed 1 found that an unknown field in a map entry was not skipped.
    await forEachSeed(scaled([1], [1, 2, 3]), 0.5, (seed) => {
      const dice = new Dice(seed);
      for (let i = 0; i < rounds; i++) {
        const { desc } = messages[i % messages.length];
        const bytes = soup(dice, desc);
        compare(desc, bytes);
        if (bytes.length > 0) compare(desc, mutated(dice, bytes));
      }
    });
    if (requestedSeed !== undefined) return;
    // The generator is useless unless it produces every kind of outcome, including the rare ones.
    for (const count of Object.values(tally)) expect(count).toBeGreaterThan(rounds / 400);
  });

  test("random values: the same bytes as protobuf-es, and back", async () => {
    await forEachSeed([2], 0.25, (seed) => {
      const dice = new Dice(seed);
      const w = new Writer(16);
      for (let i = 0; i < rounds / 10; i++) {
        const { desc, encode } = messages[i % messages.length];
        const values = init(dice, desc);
        w.reset();
        const prefix = dice.below(3);
        w.ensure(prefix);
        w.pos = prefix;
        encode(w, values);
        const bytes = w.copy(prefix);
        const expected = toBinary(desc, create(desc, values));
        if (Buffer.compare(bytes, expected) !== 0)
          throw new Error(
            `${desc.typeName}: ${Buffer.from(bytes).toString("hex")} is not ${Buffer.from(expected).toString("hex")}`,
          );
        const decoded = fastDecode(desc, bytes);
        if (decoded.hasUnknown) throw new Error(`${desc.typeName}: hasUnknown after encoding`);
        expect(sorted(decoded.plain)).toEqual(sorted(esDecode(desc, bytes)));
      }
    });
  });
});
