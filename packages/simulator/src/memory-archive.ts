// An archive of finished jobs and values that lives in memory.

import type { ArchivePlace } from "@corvo/engine";

export interface ArchivedRecord {
  place: ArchivePlace;
  seq: number;
  bytes: Uint8Array;
}

/** Stores records like the real archive, and checks who owns a value. */
export class MemoryArchive {
  records: ArchivedRecord[] = [];
  values: ArchivedRecord[] = [];
  readonly dropped = new Set<number>();

  append(place: ArchivePlace, seq: number, bytes: Uint8Array, isValue: boolean): void {
    (isValue ? this.values : this.records).push({ place: { ...place }, seq, bytes: new Uint8Array(bytes) });
  }

  drop(segments: readonly number[]): void {
    for (const segment of segments) this.dropped.add(segment);
    this.records = this.records.filter(({ place }) => !this.dropped.has(place.segment));
    this.values = this.values.filter(({ place }) => !this.dropped.has(place.segment));
  }

  readValue({ segment, offset }: ArchivePlace, seq: number, length: number): Uint8Array | undefined {
    const value = this.values.findLast(({ place }) => place.segment === segment && place.offset === offset);
    if (value !== undefined && (value.seq !== seq || value.bytes.length !== length))
      throw new Error(`the value at ${segment}:${offset} is not one of job ${seq} with ${length} bytes`);
    return value?.bytes;
  }

  find(seq: number): ArchivedRecord | undefined {
    return this.records.findLast((record) => record.seq === seq);
  }

  copy(): MemoryArchive {
    const other = new MemoryArchive();
    other.records = [...this.records];
    other.values = [...this.values];
    for (const segment of this.dropped) other.dropped.add(segment);
    return other;
  }
}
