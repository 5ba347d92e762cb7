import { expect, test } from "vitest";
import { SimulatedDisk } from "../disk/simulated-disk.js";
import { ArchiveSegments } from "./archive-segments.js";
import { type ArchiveItem, archiveRecordOverheadBytes, restOfSegment, unknownSeq } from "./archive-store.js";
import { copyInto } from "./copy.js";
import { fillFromFormerArchive } from "./former-archive.js";

const start = { segment: 1, offset: 0 };
/** Each record takes one sector. */
const recordBytes = 4096;
const identity = { clusterId: "11".repeat(16), nodeId: 1, shard: 0, salt: "00".repeat(8) };

/**
 * Each word is a segment. A letter is a record, `_` a gap, `?` damage, `!` a damaged record of another job, `*` damage up
 * to the end, and `-` extends the next item. A digit is a value whose bytes all equal that number.
 */
async function* itemsOf(text: string): AsyncGenerator<ArchiveItem> {
  for (const [number, word] of text.split(" ").entries())
    for (const { 0: sign, index } of word.matchAll(/-*./g)) {
      const segment = number + 1;
      const [offset, length] = [index * recordBytes, sign.length * recordBytes];
      const skipTo = { segment, offset: sign === "*" ? restOfSegment : offset + length };
      const bytes = Buffer.alloc(length - archiveRecordOverheadBytes, sign.at(-1));
      if (/[a-z]/.test(sign)) yield { place: { segment, offset }, seq: index + 1, bytes, isValue: false };
      else if (/\d/.test(sign))
        yield { place: { segment, offset }, seq: index + 1, bytes: bytes.fill(Number(sign)), isValue: true };
      else if (sign.endsWith("_")) yield { skipTo };
      else yield { skipTo, lost: { seq: sign === "!" ? 99 : unknownSeq, isValue: false } };
    }
}

async function filled(copy: string, former: string, { clusterId = identity.clusterId, badSector = 0 } = {}) {
  const disk = new SimulatedDisk({ random: () => 1 });
  await disk.makeDirectory("snapshots/archive");
  const archive = await ArchiveSegments.open({ disk, identity, reserveBytes: 0 });
  await archive.rewindTo(start);
  await copyInto(archive, itemsOf(former));
  await archive.close();
  if (badSector > 0) disk.breakSector("snapshots/archive/0000000001.seg", badSector * recordBytes);
  let text = "";
  for await (const item of fillFromFormerArchive(itemsOf(copy), start, disk, { ...archive.location, clusterId }))
    text += "place" in item ? String.fromCharCode(item.bytes[0]) : item.lost ? "?" : "_";
  return text;
}

test.each([
  ["fills the damage of several segments", "a?c ?e?", "abc def", "abcdef"],
  ["fills a truncated segment", "a* d", "abc d", "abc?d"],
  ["leaves what it lacks damaged", "a--? ?", "a?c", "a?c??"],
  ["does not bring back what the leader has erased", "a?_d", "abcd", "ab_d"],
  ["shows that damaged records were erased", "a?c", "-_c", "a_c"],
  ["is used if only the leader has zeroed a value", "0?", "1b", "\x00b"],
  ["is used if only it has zeroed a value", "1?", "0b", "\x01b"],
  ["is ignored if a value differs", "1?", "2b", "\x01?"],
  ["is ignored if an earlier record differs", "a?c", "xbc", "a?c"],
  ["is ignored if a later record differs", "a?cd", "abcx", "a?cd"],
  ["is ignored if its records have other sizes", "a-?d", "ab-c", "a?d"],
  ["is ignored if it has another job in that place", "a!", "ab", "a?"],
])("a former archive %s", async (_, copy, former, expected) => {
  expect(await filled(copy, former)).toBe(expected);
});

test("a bad sector in a former archive costs only its own records", async () => {
  expect(await filled("--?", "abc", { badSector: 2 })).toBe("a?c");
});

test("the archive of another cluster is ignored", async () => {
  expect(await filled("?", "a", { clusterId: "22".repeat(16) })).toBe("?");
});
