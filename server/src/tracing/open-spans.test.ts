import { expect, it } from "vitest";
import { Ids } from "./ids.js";
import { OpenSpans, SomeSpans } from "./open-spans.js";
import { server, Tracer } from "./span.js";

function spansOf(open: OpenSpans, count: number): SomeSpans {
  const tracer = new Tracer({ add() {}, addEncoded() {} }, new Ids(1));
  const spans = new SomeSpans(open, tracer, { method: "a", verb: "Ack", kind: server, startMs: 0, call: undefined });
  for (let item = 0; item < count; item++) spans.begin(item, undefined, "");
  return spans;
}

it("spans that have ended are not kept, and do not count", () => {
  const open = new OpenSpans();
  const [waiting, done, failed] = [1, 10_000, 10_000].map((count) => spansOf(open, count));
  done.end(() => "");
  failed.fail("internal");
  spansOf(open, 30_000);
  expect([waiting, done, failed].map(({ isEmpty }) => isEmpty)).toEqual([false, true, true]);
});

it("above 32,768 open spans, those of the oldest frame are dropped", () => {
  const open = new OpenSpans();
  const frames = [1, 2, 3, 4].map(() => spansOf(open, 10_000));
  expect(frames.map(({ isEmpty }) => isEmpty)).toEqual([true, false, false, false]);
});
