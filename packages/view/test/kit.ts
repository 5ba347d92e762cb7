// Runs the search index on the test's own thread, with an engine whose archive is in memory.

import { create, type DescMessage, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import type { ArchivePlace } from "@corvo/engine";
import { SearchFulltextResponseSchema, SearchJobsResponseSchema } from "@corvo/gen/corvo/v1/search_pb.js";
import { SetTextIndexRequestSchema } from "@corvo/gen/corvo/v1/storage_pb.js";
import { EnqueueRequestSchema, EnqueueResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { Verb } from "@corvo/protocol";
import Database from "better-sqlite3";
import type { Bench } from "../../engine/test/kit.js";
import { type Payload, PayloadReader, payloadOfRequest } from "../src/payloads.js";
import { type PageQuery, Searcher } from "../src/search.js";
import { ViewStore } from "../src/store.js";

/** Returns a reader for rows that a test has inserted itself. */
export function payloadsBySeq(payloadOf: (seq: number) => Payload): PayloadReader {
  const nothing = (): undefined => undefined;
  return new PayloadReader({ readJob: nothing, readValue: nothing }, ({ seqs }) => seqs.map(payloadOf));
}

export class TestView {
  readonly store: ViewStore;
  readonly payloads: PayloadReader;
  readonly searcher: Searcher;
  /** The payloads that were read from the archive or handed over, by the sequence of their job. */
  readonly reads: number[] = [];
  /** The jobs whose payloads cannot be read. */
  readonly damaged = new Set<number>();
  /** The time that searches see. It advances by `readMs` for each payload in the archive. */
  nowMs = 0;
  readMs = 0;

  constructor(
    readonly bench: Bench,
    path = ":memory:",
  ) {
    this.store = ViewStore.make(new Database(path));
    const read = ({ segment, offset }: ArchivePlace, seq: number): Uint8Array | undefined => {
      this.reads.push(seq);
      this.nowMs += this.readMs;
      if (this.damaged.has(seq)) throw new Error("wrong checksum");
      return bench.archive.placed.get(`${segment}:${offset}`);
    };
    this.payloads = new PayloadReader({ readJob: read, readValue: read }, ({ seqs }) =>
      seqs.map((seq) => {
        this.reads.push(seq);
        const request = this.feed.requestOf(seq);
        return this.damaged.has(seq) ? "damaged" : request === undefined ? "gone" : payloadOfRequest(request);
      }),
    );
    this.searcher = new Searcher(this.store.db, this.payloads, () => this.nowMs);
    this.feed.beginAll();
    this.finishInterval();
    this.store.ready();
  }

  get feed(): NonNullable<Bench["engine"]["feed"]> {
    return this.bench.engine.feed!;
  }

  /** Writes about `bytes` of the current interval. */
  step(bytes: number): void {
    const { feed, store } = this;
    const range = feed.archiveRange;
    if (range !== undefined) {
      const order = (a: ArchivePlace, b: ArchivePlace): number => a.segment - b.segment || a.offset - b.offset;
      const chunks: Parameters<typeof feed.packArchived>[0] = [];
      for (const { place, bytes: record } of [...this.bench.archive.records.values()].sort((a, b) =>
        order(a.place, b.place),
      ))
        if (order(place, range.from) >= 0 && order(place, range.to) < 0) feed.packArchived(chunks, place, record);
      store.apply(chunks);
      feed.archiveDone();
    }
    store.apply(feed.pack(bytes).chunks);
  }

  finishInterval(): void {
    while (this.feed.packing) this.step(100_000);
  }

  /** Writes all changes. */
  follow(): void {
    this.finishInterval();
    this.feed.begin();
    this.finishInterval();
  }

  indexText(): void {
    while (this.store.text.step(this.payloads));
  }

  send<Schema extends DescMessage>(verb: Verb, schema: Schema, request: MessageInitShape<Schema>): Uint8Array {
    const { bytes, refusal } = this.bench.apply({ verb, body: toBinary(schema, create(schema, request)), flags: 0 });
    if (refusal !== undefined) throw new Error(refusal.message);
    return bytes!;
  }

  enqueue(queue: string, payloadJson: string, more: MessageInitShape<typeof EnqueueRequestSchema> = {}): string {
    const request = { ...create(EnqueueRequestSchema, more), queue, payloadJson };
    return fromBinary(EnqueueResponseSchema, this.send(Verb.ENQUEUE, EnqueueRequestSchema, request)).jobId;
  }

  setTextIndex(name: string, enabled: boolean): void {
    this.send(Verb.SET_TEXT_INDEX, SetTextIndexRequestSchema, { name, enabled });
  }

  page(query: Partial<PageQuery>, timeMs = 1000) {
    const whole = { filter: {}, sort: "", order: "", limit: 1000, cursor: "", ...query };
    return fromBinary(SearchJobsResponseSchema, this.searcher.page(whole, this.nowMs + timeMs));
  }

  fulltext(q: string, limit = 500, onlyQueues?: string[]) {
    const found = this.searcher.fulltext(q, limit, onlyQueues, this.nowMs + 1000);
    return fromBinary(SearchFulltextResponseSchema, found).results;
  }
}
