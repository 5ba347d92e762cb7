import { randomBytes } from "node:crypto";
import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { decompress } from "./gzip.js";

const plain = randomBytes(300_000);
const packed = gzipSync(plain);
const unpacked = (message: Uint8Array, bytesMax = plain.length) => decompress(message, bytesMax, () => {});

test("long messages take turns, and a short one does not wait for their ends", async () => {
  const ended: string[] = [];
  const long = Array.from({ length: 8 }, async () => {
    expect(Buffer.compare(await unpacked(packed), plain)).toBe(0);
    ended.push("long");
  });
  await unpacked(gzipSync("short"));
  expect(ended).toEqual([]);
  await Promise.all(long);
});

test.each([
  { what: "no gzip", message: plain, says: "decompression failed" },
  { what: "cut off", message: packed.subarray(0, 100_000), says: "decompression failed" },
  { what: "followed by other bytes", message: Buffer.concat([packed, Buffer.alloc(50_000, 7)]), says: "failed" },
  { what: "too long", message: gzipSync(Buffer.alloc(50_000_000)), says: "larger than 300000 bytes" },
])("a message that is $what is refused, and the next one is served", async ({ message, says }) => {
  await expect(unpacked(message)).rejects.toThrow(says);
  expect((await unpacked(packed)).length).toBe(plain.length);
});

test("zeros after the end are padding, as for gzip itself", async () => {
  expect((await unpacked(Buffer.concat([packed, Buffer.alloc(50_000)]))).length).toBe(plain.length);
});
