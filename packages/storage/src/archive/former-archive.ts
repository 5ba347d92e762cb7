// Fills the damaged ranges in a copy of the leader's archive from the archive that this node had before it rejoined, which
// can have the last intact copy of a record. The result is what the node would have if it had only been down, so it erases
// deleted jobs and serves the other nodes' repairs as usual.

import { type Disk, errorCode, isReadError } from "../disk/disk.js";
import { recordHeaderBytes, segmentHeaderBytes } from "../format/segment.js";
import {
  type ArchivedRecord,
  type ArchiveItem,
  type ArchiveLocation,
  type ArchivePatch,
  type ArchivePlace,
  type ArchiveRange,
  unknownSeq,
} from "./archive-store.js";
import { chainAfter, erasedUntil, readEntries } from "./entries.js";
import { applyPatches, rangeAt } from "./patches.js";
import { SalvagedFile } from "./salvaged-file.js";
import { archiveSegmentName, archiveSegmentSeed } from "./scan.js";

/** An item of the copy, with the range that it covers. */
interface Part extends ArchiveRange {
  item: ArchiveItem;
}

/**
 * Passes on a copy that starts at `from`, with its damaged ranges replaced by whatever is intact in the data directory
 * `former`. That directory is read only for damaged segments, and one such segment at a time is held in memory.
 */
export async function* fillFromFormerArchive(
  items: AsyncIterable<ArchiveItem>,
  from: ArchivePlace,
  former: Disk,
  location: ArchiveLocation,
): AsyncGenerator<ArchiveItem> {
  /** The current segment's parts, from the last record before its first damage on. */
  let held: Part[] = [];
  let hasDamage = false;
  const release = async () => fill(held, await readIntact(former, location, held[0].segment));
  let last = { segment: from.segment, end: from.offset };
  for await (const item of items) {
    const part = partAfter(last, item);
    if (part.segment !== last.segment || (!hasDamage && "place" in item)) {
      yield* hasDamage ? await release() : itemsOf(held);
      held = [];
      hasDamage = false;
    }
    held.push(part);
    hasDamage ||= "skipTo" in item && item.lost !== undefined;
    last = part;
  }
  yield* hasDamage ? await release() : itemsOf(held);
}

const itemsOf = (parts: readonly Part[]): ArchiveItem[] => parts.map(({ item }) => item);

function partAfter(last: Pick<Part, "segment" | "end">, item: ArchiveItem): Part {
  if ("place" in item) return { ...item.place, end: item.place.offset + recordHeaderBytes + item.bytes.length, item };
  const { segment, offset: end } = item.skipTo;
  return { segment, offset: segment === last.segment ? last.end : 0, end, item };
}

/** Applies the patches, unless one of them shows that the node's history or state was not the leader's. */
function fill(parts: readonly Part[], patches: readonly ArchivePatch[]): ArchiveItem[] {
  if (!patches.every((patch) => fits(patch, parts))) return itemsOf(parts);
  return parts.flatMap(({ item, ...range }): ArchiveItem[] =>
    "place" in item || item.lost === undefined
      ? [item]
      : applyPatches({ ...item.lost, ...range, what: "", isBlank: true }, patches),
  );
}

/** Reports whether a former record or gap agrees with everything that the copy says about its place. */
function fits({ offset, end, record }: ArchivePatch, parts: readonly Part[]): boolean {
  if (!canBeBoundary(offset, parts) || !canBeBoundary(end, parts)) return false;
  const part = rangeAt(parts, offset);
  if (record === undefined || part === undefined) return true;
  if (end > part.end) return false;
  if (offset > part.offset) return true;
  const { item } = part;
  if ("place" in item) return item.seq === record.seq && haveSameContent(item, record);
  return item.lost === undefined || [unknownSeq, record.seq].includes(item.lost.seq);
}

/** Each node overwrites the values of a deleted lost job with zeros in its own time, so zeros match any value. */
function haveSameContent(a: ArchivedRecord, b: ArchivedRecord): boolean {
  if (Buffer.compare(a.bytes, b.bytes) === 0) return true;
  if (!a.isValue || !b.isValue || a.bytes.length !== b.bytes.length) return false;
  return [a, b].some(({ bytes }) => bytes.every((byte) => byte === 0));
}

/** Reports whether a record of the leader's archive can start at this offset. */
function canBeBoundary(offset: number, parts: readonly Part[]): boolean {
  const part = rangeAt(parts, offset);
  if (part === undefined || part.offset === offset) return true;
  return "skipTo" in part.item && Math.min(offset - part.offset, part.end - offset) >= recordHeaderBytes;
}

/** Returns a segment's intact records and gaps. A file of another cluster or shard has none, because its checksums differ. */
async function readIntact(disk: Disk, location: ArchiveLocation, segment: number): Promise<ArchivePatch[]> {
  const opened = await disk
    .open(`${location.directory}/${archiveSegmentName(segment)}`, "read")
    .catch((cause) => (errorCode(cause) === "ENOENT" || isReadError(cause) ? undefined : Promise.reject(cause)));
  if (opened === undefined) return [];
  try {
    const file = new SalvagedFile(opened);
    const seed = archiveSegmentSeed(location, segment);
    const limit = (await file.size()) - segmentHeaderBytes;
    const patches: ArchivePatch[] = [];
    let chain: number | undefined = seed;
    for (let from = 0; from < limit;)
      for (const entry of await readEntries(file, seed, { from, limit, chain, values: true })) {
        const { offset, end } = entry;
        if (entry.type === "gap") patches.push({ offset, end: erasedUntil(entry) });
        else if (entry.type !== "damaged") {
          const content = { seq: entry.header.index, bytes: entry.body, isValue: entry.type === "value" };
          patches.push({ offset, end, record: { place: { segment, offset }, ...content } });
        }
        from = end;
        chain = chainAfter(entry);
      }
    return patches;
  } finally {
    await opened.close();
  }
}
