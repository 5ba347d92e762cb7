import { expect, test } from "vitest";
import { serveInRealTime } from "../../../../server/test/harness.js";
import { connect } from "../index.js";

test("events are listed, and a subscription can start from now", async () => {
  const server = await serveInRealTime();
  const client = connect({ url: server.url });
  const { id } = await client.enqueue("mail", { n: 1 });
  const { events, next, newest } = await client.events({ queues: ["mail"] });
  expect(events.map((event) => event.type)).toEqual(["queue_created", "enqueued"]);
  expect(events[1]).toMatchObject({ jobId: id, queue: "mail", at: expect.any(Date), index: expect.any(Number) });
  expect([next, newest]).toEqual([events[1].seq, events[1].seq]);
  expect((await client.events({ after: next })).events).toEqual([]);
  // The server decides when "now" starts, so jobs are added until one is reported.
  const heard = new AbortController();
  const adding = (async () => {
    while (!heard.signal.aborted) await client.enqueue("mail", { n: 2 });
  })();
  for await (const event of client.subscribe({ fromNow: true, types: ["enqueued"] })) {
    expect(event.seq).toBeGreaterThan(newest);
    break;
  }
  heard.abort();
  await adding;

  client.close();
  await server.stop();
});
