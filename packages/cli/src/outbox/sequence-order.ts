// Keeps the rows of a sequence in order. A row is sent only if no earlier row of its sequence stays behind in the table,
// whether that row has failed, waits for its group, or is locked by another relay. Only the table decides this, so the
// order also holds across restarts and between relays.

import { listRows, type OutboxTable, type RowSummary, readJobs, roundBytesMax } from "./table.js";

const lowestId = -(2n ** 63n);
const rowsReadMax = 500;

/** Changes when a row is repaired, or when another row gets its ID. */
const versionOf = ({ id, key, bytes, error }: RowSummary): string => `${id} ${bytes} ${error === null} ${key}`;

export class SequenceOrder {
  /** For each sequence, the first row that the current pass has left behind. */
  private readonly firstRows = new Map<string, RowSummary>();
  /** The current pass has looked at the rows before this ID. */
  private nextId = lowestId;
  /** The sequences of the rows that this pass and the previous one have listed, so that each job is read only once. */
  private known = new Map<string, string>();
  private knownBefore = new Map<string, string>();

  constructor(
    private readonly table: OutboxTable,
    /** Returns the sequence of a job's JSON, or an empty string if it has none. */
    private readonly sequenceOf: (json: string) => string,
  ) {}

  startPass(): void {
    this.firstRows.clear();
    this.nextId = lowestId;
    if (this.known.size > 0) [this.knownBefore, this.known] = [this.known, new Map()];
  }

  /** Finds the rows that a round leaves behind if it starts at the ID `first` and sends the rows `sending`. */
  async startRound(first: bigint, sending: bigint[]): Promise<void> {
    const sent = new Set(sending);
    const listed = await listRows(this.table, { first: this.nextId, last: sending.at(-1)! });
    const rows = listed.filter(({ id }) => !sent.has(id));
    await this.readSequences(rows.filter((row) => this.knownSequence(row) === undefined));
    for (const row of rows) {
      const sequence = this.knownSequence(row)!;
      this.known.set(versionOf(row), sequence);
      if (sequence !== "" && !this.rowAhead(row.id, sequence)) this.firstRows.set(sequence, row);
    }
    // Corvo may reject this round's rows, so the next round looks at them again.
    this.nextId = first;
  }

  /** Returns the row that a row must wait for, if there is one. */
  rowAhead(id: bigint, sequence: string): RowSummary | undefined {
    const first = this.firstRows.get(sequence);
    return first && first.id < id ? first : undefined;
  }

  private knownSequence(row: RowSummary): string | undefined {
    return this.known.get(versionOf(row)) ?? this.knownBefore.get(versionOf(row));
  }

  private async readSequences(rows: RowSummary[]): Promise<void> {
    for (let at = 0; at < rows.length;) {
      let bytes = 0;
      const part = rows
        .slice(at, at + rowsReadMax)
        .filter((row, i) => (bytes += row.bytes) <= roundBytesMax || i === 0);
      const jobs = await readJobs(
        this.table,
        part.map(({ id }) => id),
      );
      for (const row of part) this.known.set(versionOf(row), this.sequenceOf(jobs.get(row.id) ?? ""));
      at += part.length;
    }
  }
}
