// The index of an archive segment that has no footer yet.

/**
 * The number of records in one sorted run. Sorting 4096 records takes about 0.2 ms, so no append waits longer than
 * that.
 */
const runRecords = 4096;
/**
 * Sequences in one run differ by less than this, so that (difference, position in the run) fits the 53 bits of a float.
 */
const runRange = 2 ** 40;

interface Run {
  seqs: Float64Array;
  offsets: Uint32Array;
}

/**
 * Maps sequences to the offsets of their records. It consists of sorted runs in typed arrays (12 bytes per record) and
 * an unsorted remainder. So appends are cheap, merging into the footer happens in small steps, and a search takes a few
 * microseconds. If a sequence occurs several times, the latest record counts.
 */
export class ArchiveIndex {
  count = 0;
  minSeq = Number.POSITIVE_INFINITY;
  maxSeq = Number.NEGATIVE_INFINITY;
  #runs: Run[] = [];
  #seqs = new Float64Array(runRecords);
  #offsets = new Uint32Array(runRecords);
  #used = 0;
  #low = 0;
  #high = 0;

  /** Adds a record. Offsets must be ascending. */
  add(seq: number, offset: number): void {
    if (this.#used > 0 && (seq >= this.#low + runRange || seq <= this.#high - runRange)) this.#closeRun();
    if (this.#used === 0) this.#low = this.#high = seq;
    else if (seq < this.#low) this.#low = seq;
    else if (seq > this.#high) this.#high = seq;
    this.#seqs[this.#used] = seq;
    this.#offsets[this.#used++] = offset;
    this.count++;
    if (seq < this.minSeq) this.minSeq = seq;
    if (seq > this.maxSeq) this.maxSeq = seq;
    if (this.#used === runRecords) this.#closeRun();
  }

  /** Returns the offset of the latest record of this sequence, or -1. */
  find(seq: number): number {
    if (seq < this.minSeq || seq > this.maxSeq) return -1;
    if (seq >= this.#low && seq <= this.#high)
      for (let at = this.#used - 1; at >= 0; at--) if (this.#seqs[at] === seq) return this.#offsets[at];
    for (let run = this.#runs.length - 1; run >= 0; run--) {
      const { seqs, offsets } = this.#runs[run];
      if (seq < seqs[0] || seq > seqs[seqs.length - 1]) continue;
      const at = lastAtMost(seqs, seqs.length, seq);
      if (at >= 0 && seqs[at] === seq) return offsets[at];
    }
    return -1;
  }

  /**
   * Returns a cursor over all records, sorted by sequence and offset. Call `next` until it returns false, and add no
   * records in the meantime.
   */
  merge(): { next(): boolean; seq: number; offset: number } {
    if (this.#used > 0) this.#closeRun();
    const runs = this.#runs;
    const places = new Uint32Array(runs.length);
    const seqAt = (run: number): number => runs[run].seqs[places[run]];
    // A heap of runs, sorted by (next sequence, age). For equal sequences the oldest run comes first, so offsets are
    // ascending.
    const before = (a: number, b: number): boolean => seqAt(a) < seqAt(b) || (seqAt(a) === seqAt(b) && a < b);
    const heap = runs.map((_, run) => run);
    let size = heap.length;
    const sink = (start: number): void => {
      let at = start;
      const run = heap[at];
      for (;;) {
        let child = 2 * at + 1;
        if (child >= size) break;
        if (child + 1 < size && before(heap[child + 1], heap[child])) child++;
        if (!before(heap[child], run)) break;
        heap[at] = heap[child];
        at = child;
      }
      heap[at] = run;
    };
    for (let at = (size >>> 1) - 1; at >= 0; at--) sink(at);
    const cursor = {
      seq: 0,
      offset: 0,
      next: (): boolean => {
        if (size === 0) return false;
        const run = heap[0];
        cursor.seq = seqAt(run);
        cursor.offset = runs[run].offsets[places[run]++];
        if (places[run] === runs[run].seqs.length) heap[0] = heap[--size];
        if (size > 0) sink(0);
        return true;
      },
    };
    return cursor;
  }

  #closeRun(): void {
    const used = this.#used;
    const keys = new Float64Array(used);
    for (let at = 0; at < used; at++) keys[at] = (this.#seqs[at] - this.#low) * runRecords + at;
    keys.sort();
    const run = { seqs: new Float64Array(used), offsets: new Uint32Array(used) };
    for (let at = 0; at < used; at++) {
      const place = keys[at] % runRecords;
      run.seqs[at] = this.#seqs[place];
      run.offsets[at] = this.#offsets[place];
    }
    this.#runs.push(run);
    this.#used = 0;
  }
}

/** Returns the position of the last value that is at most `value` among the first `count` sorted values, or -1. */
export function lastAtMost(values: ArrayLike<number>, count: number, value: number): number {
  let low = 0;
  let high = count;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (values[middle] <= value) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}
