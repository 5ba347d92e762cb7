import { Events, EventType } from "@corvo/engine";
import { expect, test } from "vitest";
import { EventsCopy, writeEvents } from "./events.js";
import { Inbox, Outbox } from "./messages.js";

const bytes = (text: string) => new TextEncoder().encode(text);

function copying(kept: number) {
  const [events, copy] = [new Events(kept), new EventsCopy(kept)];
  let sent = 0;
  const send = (): void => {
    const outbox = new Outbox();
    writeEvents(outbox, events, sent);
    sent = events.lastSeq;
    const inbox = new Inbox(structuredClone(outbox.take()));
    copy.read(inbox);
    expect(inbox.hasMore).toBe(false);
    expect(copy.log.since(0, 100)).toEqual(events.since(0, 100));
    expect([copy.log.firstSeq, copy.log.lastSeq]).toEqual([events.firstSeq, events.lastSeq]);
  };
  const add = (job: number): void => {
    events.actor = job % 2 === 0 ? "" : "ann";
    events.add(EventType.failed, job, 1000 + job, job % 3 === 0 ? undefined : { name: `q${job % 2}` }, 2000 + job);
    if (job % 2 === 0) events.attempt(job, { name: bytes(`w${job}host`), idBytes: 2 });
    if (job % 4 === 1) events.because(bytes(`reason ${job}`));
    if (job % 5 === 1) events.attach(bytes(`{"job":${job}}`));
  };
  return { send, add };
}

test.each([0, 4, 100])("the copy has the same events, also after more than the %i that are kept", (kept) => {
  const { send, add } = copying(kept);
  let job = 0;
  for (const count of [0, 3, 0, 1, 9, 2, 4, 5]) {
    for (let i = 0; i < count; i++) add(++job);
    send();
  }
});
