// Tests that archive items survive being encoded and decoded for a transfer.

import { type ArchiveItem, restOfSegment } from "@corvo/storage";
import { expect, test } from "vitest";
import { decodeSnapshot, encodeSnapshot } from "./snapshot-format.js";

test("finished jobs, values and gaps arrive as they were sent", async () => {
  const sent: ArchiveItem[] = [
    { skipTo: { segment: 1, offset: restOfSegment } },
    { place: { segment: 3, offset: 0 }, seq: 2 ** 52 + 1, bytes: Buffer.from("value"), isValue: true },
    { skipTo: { segment: 3, offset: 5000 } },
    { place: { segment: 3, offset: 5000 }, seq: 7, bytes: Buffer.from("job"), isValue: false },
  ];
  async function* each<T>(items: T[]): AsyncIterable<T> {
    yield* items;
  }
  const meta = { index: 9, term: 2, conf: new Uint8Array(1) };
  const transfer = { meta, records: each(sent), chunks: each([new Uint8Array(1)]) };
  const offered = await decodeSnapshot(encodeSnapshot({ transfer, frame: new Uint8Array(1) }));
  const received: ArchiveItem[] = [];
  for await (const item of offered.transfer.records) received.push(item);
  expect(received).toEqual(sent);
});
