import { gzipSync } from "node:zlib";
import { fromBinary } from "@bufbuild/protobuf";
import { BytesValueSchema } from "@bufbuild/protobuf/wkt";
import { expect, test, vi } from "vitest";
import { outOfBudget } from "../../limits/memory-budget.js";
import { WholeMessages, type WholeMessagesOptions } from "./whole-messages.js";

const options: WholeMessagesOptions = {
  enveloped: true,
  single: false,
  gzip: false,
  messageBytesMax: 300,
  check: () => {},
  grow: () => {},
};
const envelope = (message: Uint8Array, flags = 0): Buffer =>
  Buffer.concat([Buffer.from([flags, 0, 0, message.length >> 8, message.length]), message]);

/** Messages in envelopes, as connect-node reads them. */
function messagesIn(passed: readonly Uint8Array[]): Buffer[] {
  const bytes = Buffer.concat(passed);
  const messages: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = at + 5 + bytes.readUInt32BE(at + 1);
    expect(bytes[at]).toBe(0);
    messages.push(Buffer.from(fromBinary(BytesValueSchema, bytes.subarray(at + 5, end)).value));
    at = end;
  }
  return messages;
}

test.each([1, 2, 3, 5, 7, 1000])("a body in chunks of %i bytes passes whole message by whole message", async (size) => {
  const messages = [Buffer.from([0x0a, 0]), Buffer.alloc(0), Buffer.alloc(200, 7)];
  const body = Buffer.concat(messages.map((one) => envelope(one)));
  const checked: number[] = [];
  const whole = new WholeMessages({ ...options, check: (message) => void checked.push(message.length) });
  const passed: Uint8Array[] = [];
  for (let at = 0; at < body.length; at += size) {
    passed.push(...(await whole.take(body.subarray(at, at + size))));
    while (whole.hasMore) passed.push(...(await whole.more()));
  }
  expect(messagesIn(passed)).toEqual(messages);
  expect(checked).toEqual([2, 0, 200]);
  expect(await whole.take(undefined)).toEqual([]);
});

test("a body without envelopes is one message", async () => {
  const whole = new WholeMessages({ ...options, enveloped: false, gzip: true });
  const body = gzipSync("hello");
  expect(await whole.take(body.subarray(0, 9))).toEqual([]);
  expect(await whole.take(body.subarray(9))).toEqual([]);
  const passed = Buffer.concat(await whole.take(undefined));
  expect(Buffer.from(fromBinary(BytesValueSchema, passed).value).toString()).toBe("hello");
});

test("compressed messages pass decompressed, and are rejected if the headers name no compression", async () => {
  const compressed = envelope(gzipSync("hello"), 1);
  expect(messagesIn(await new WholeMessages({ ...options, gzip: true }).take(compressed)).join()).toBe("hello");
  await expect(new WholeMessages(options).take(compressed)).rejects.toThrow("no header declares its encoding");
});

test.each([2, 3, 0x40, 0x80, 0x81])("an envelope with the flags %i is refused, not skipped", async (flags) => {
  const taken = new WholeMessages(options).take(envelope(Buffer.alloc(0), flags));
  await expect(taken).rejects.toMatchObject({ code: "invalid_argument" });
});

test("a second message is refused by its envelope if the method takes one", async () => {
  const whole = new WholeMessages({ ...options, single: true });
  await whole.take(envelope(Buffer.alloc(1)));
  await expect(whole.take(envelope(Buffer.alloc(9)).subarray(0, 5))).rejects.toMatchObject({ code: "unimplemented" });
});

test("a body that ends within a message is refused", async () => {
  const whole = new WholeMessages(options);
  const cut = envelope(Buffer.alloc(9)).subarray(0, 8);
  expect(await whole.take(cut)).toEqual([]);
  await expect(whole.take(undefined)).rejects.toMatchObject({ code: "invalid_argument" });
});

test.each([
  ["a message", { enveloped: true }, envelope(Buffer.alloc(301))],
  ["a body", { enveloped: false }, Buffer.alloc(301)],
  ["a decompressed message", { gzip: true }, envelope(gzipSync(Buffer.alloc(301)), 1)],
])("%s above the limit is refused", async (_, more, body) => {
  await expect(new WholeMessages({ ...options, ...more }).take(body)).rejects.toMatchObject({
    code: "resource_exhausted",
  });
});

test("compressed messages of one chunk are decompressed one at a time", async () => {
  const whole = new WholeMessages({ ...options, gzip: true });
  const chunk = Buffer.concat(["one", "two"].map((text) => envelope(gzipSync(text), 1)));
  expect([messagesIn(await whole.take(chunk)).join(), whole.hasMore]).toEqual(["one", true]);
  expect([messagesIn(await whole.more()).join(), whole.hasMore]).toEqual(["two", false]);
});

test("a chunk of thousands of messages is split only as far as they are asked for", async () => {
  const whole = new WholeMessages(options);
  expect([messagesIn(await whole.take(Buffer.alloc(60_000))).length, whole.held]).toEqual([1, 59_995]);
});

test("what follows a long message does not keep it in memory", async () => {
  const whole = new WholeMessages({ ...options, messageBytesMax: 2 ** 20 });
  const chunk = Buffer.concat([Buffer.alloc(5 + 2 ** 20), envelope(Buffer.alloc(1))]);
  chunk.writeUInt32BE(2 ** 20, 1);
  await whole.take(chunk);
  const [, rest] = await whole.more();
  expect(rest.buffer).not.toBe(chunk.buffer);
});

test("decompression ends when there is no more room", async () => {
  const grow = vi.fn((_bytes: number) => {
    throw outOfBudget();
  });
  const whole = new WholeMessages({ ...options, gzip: true, messageBytesMax: 2 ** 20, grow });
  await expect(whole.take(envelope(gzipSync(Buffer.alloc(2 ** 20)), 1))).rejects.toThrow(outOfBudget().message);
  expect(grow.mock.calls[0][0]).toBeLessThan(2 ** 18);
});
