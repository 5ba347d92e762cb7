// Reads values from the archive, through the reader that the replica provides. Values are read only for a response that
// has a caller and for queries. No state may depend on their bytes, or on whether they could be read.

import { formatJobId } from "@corvo/protocol";
import type { JobRef } from "./hooks.js";
import type { State } from "./state.js";
import type { ArchivePlace } from "./tables/archive.js";
import { isReference, parseReference } from "./tables/value-reference.js";

/** A value as the archive identifies it. */
export interface ValueRange {
  place: ArchivePlace;
  length: number;
}

export type ValueField = "payload" | "checkpoint" | "result" | "backtrace" | "output" | "undoing";

/** A value that could not be read. */
export class ValueUnreadable extends Error {
  override name = "ValueUnreadable";

  /** `cause` is the reader's error. It is undefined if the value was erased. */
  constructor(
    readonly jobId: string,
    readonly field: ValueField,
    readonly place: ArchivePlace,
    cause: unknown,
  ) {
    super(`the ${field} of job ${jobId} cannot be read: ${(cause as Error)?.message ?? "it was erased"}`, { cause });
  }
}

export interface ValueReader {
  /** Returns undefined if the value was erased, and throws if it is damaged. The bytes are valid until the next call. */
  readValue(place: ArchivePlace, seq: number, length: number): Uint8Array | undefined;
  /** Converts the problem to the error that a query throws. By default, the problem itself is thrown. */
  errorFor?(problem: ValueUnreadable): Error;
}

/** Returns where the value of a reference is. */
export function rangeOf(buf: Uint8Array, start = 0): ValueRange {
  const { segment, offset, length } = parseReference(buf, start);
  return { place: { segment, offset }, length };
}

/** Reads the value of the reference at `start`. The bytes are valid until the next call. */
export function readValue(
  s: State,
  job: JobRef,
  field: ValueField,
  buf: Uint8Array,
  start = 0,
): Uint8Array | ValueUnreadable {
  const { place, length } = rangeOf(buf, start);
  let cause: unknown;
  try {
    const bytes = s.options.values?.readValue(place, job.seq, length);
    if (bytes !== undefined) return bytes;
  } catch (thrown) {
    cause = thrown;
  }
  return new ValueUnreadable(formatJobId(job.createdMs, job.seq), field, place, cause);
}

/**
 * Resolves the references in a record that a query returns. A value is read when its property is first used, so a caller
 * that does not need the payload does not pay for it.
 */
export class LazyValues {
  /** The values that the record's properties would read. */
  readonly ranges: ValueRange[] = [];

  constructor(
    private readonly s: State,
    private readonly job: JobRef,
  ) {}

  /** If `stored` is a reference, makes the property `field` return its value. `stored` must not change later. */
  resolve<T>(record: object, field: ValueField, stored: Uint8Array, convert: (bytes: Uint8Array) => T): void {
    if (!isReference(stored)) return;
    this.ranges.push(rangeOf(stored));
    let text: T | undefined;
    const get = (): T => (text ??= convert(this.read(field, stored)));
    Object.defineProperty(record, field, { get, enumerable: true, configurable: true });
  }

  private read(field: ValueField, reference: Uint8Array): Uint8Array {
    const bytes = readValue(this.s, this.job, field, reference);
    if (bytes instanceof ValueUnreadable) throw queryError(this.s, bytes);
    return bytes;
  }
}

/** Returns the error that a query throws for a value that it cannot read. */
export function queryError(s: State, problem: ValueUnreadable): Error {
  return s.options.values?.errorFor?.(problem) ?? problem;
}

/** Copies bytes. `slice` would not copy a `Buffer`. */
export function copyBytes(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes);
}
