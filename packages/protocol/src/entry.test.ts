import { fromBinary } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeLogEntry } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { LogEntrySchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { expect, test } from "vitest";
import { commandFlags, EntryReader, EntryWriter, engineLevel, Verb } from "./entry.js";
import { shortCopy } from "./short-copy.js";
import { textOf } from "./utf8.js";

const bytes = (text: string) => new TextEncoder().encode(text);

test("an entry is its commands in order", () => {
  const writer = new EntryWriter().start(1_700_000_000_000);
  writer.add({ verb: Verb.ENQUEUE, body: bytes("x".repeat(200)) });
  writer.add({
    verb: Verb.ACK,
    flags: commandFlags.absentResult,
    namespace: "käse",
    principal: "worker-1",
    requestHash: new Uint8Array(16).fill(7),
    body: bytes("b"),
  });
  writer.add({ verb: Verb.TICK });
  expect(writer.count).toBe(3);
  const entry = writer.finish();
  expect(writer.bytes).toBe(entry.length);

  const reader = new EntryReader().read(entry);
  expect([reader.count, reader.logTimeMs]).toEqual([3, 1_700_000_000_000]);
  const second = reader.command(1);
  expect([
    second.verb,
    second.flags,
    textOf(entry, second.namespaceStart, second.namespaceEnd),
    textOf(entry, second.principalStart, second.principalEnd),
  ]).toEqual([Verb.ACK, 1, "käse", "worker-1"]);
  expect(reader.command(0).bodyEnd - reader.command(0).bodyStart).toBe(200);
  expect(reader.command(2).bodyEnd - reader.command(2).bodyStart).toBe(0);

  const slow = fromBinary(LogEntrySchema, entry);
  expect([slow.version, slow.engineLevel, slow.logTimeMs]).toEqual([1, engineLevel, 1_700_000_000_000n]);
  expect(slow.commands.map((command) => command.verb)).toEqual([Verb.ENQUEUE, Verb.ACK, Verb.TICK]);
  expect(slow.commands[1].requestHash).toEqual(new Uint8Array(16).fill(7));
});

test("an entry keeps its bytes, whatever is written after it", () => {
  const writer = new EntryWriter();
  const entries = [100, 3_000_000, 16_000_000, 5_000_000, 100].map((length, i) => {
    writer.start(1);
    writer.add({ verb: Verb.ENQUEUE, body: new Uint8Array(length).fill(i) });
    writer.add({ verb: Verb.TICK });
    return { i, length, entry: writer.finish(2, 3) };
  });
  const reader = new EntryReader();
  for (const { i, length, entry } of entries) {
    expect([reader.read(entry).count, reader.logTimeMs, reader.clockStepMs]).toEqual([2, 2, 3]);
    const { buf, bodyStart, bodyEnd } = reader.command(0);
    expect(Buffer.from(buf.subarray(bodyStart, bodyEnd)).equals(Buffer.alloc(length, i))).toBe(true);
    // Hardly any memory is kept beside a large entry.
    if (entry.length > 1024) expect(entry.buffer.byteLength).toBeLessThan(entry.length * 1.2);
  }
});

test("small entries share their memory with each other alone, so that a cache of them holds hardly more", () => {
  const writer = new EntryWriter();
  const entries = Array.from({ length: 1000 }, (_, size) => {
    shortCopy(new Uint8Array(1000));
    writer.start(1).add({ verb: Verb.ENQUEUE, body: new Uint8Array(size) });
    return writer.finish();
  });
  const keptBytes = [...new Set(entries.map(({ buffer }) => buffer))].reduce((sum, one) => sum + one.byteLength, 0);
  expect(keptBytes).toBeLessThan(entries.reduce((sum, { length }) => sum + length, 0) * 1.2);
});

test("golden: bytes of version 1 stay readable for ever", () => {
  const writer = new EntryWriter().start(1_700_000_000_123, 1);
  writer.add({ verb: Verb.CANCEL, namespace: "n", principal: "p", body: bytes("body") });
  expect(Buffer.from(writer.finish()).toString("hex")).toBe("0801100118fbd095ffbc31220e080b1a016e2201703204626f6479");
});

test("an entry of a later version is not read", () => {
  const w = new Writer();
  const read = (init: object) => {
    encodeLogEntry(w.reset(), init);
    return () => new EntryReader().read(w.copy());
  };
  expect(read({ version: 2, engineLevel: 1 })).toThrow("a newer version wrote it with log entry format 2");
  expect(read({})).toThrow("log entry format 0");
});
