// Tests that the number of open job spans is limited, and that ended spans are released.

import { ManualClock } from "@corvo/protocol";
import * as api from "@opentelemetry/api";
import { expect, it } from "vitest";
import { OpenSpans, SpanGroup } from "./open-spans.js";
import { server, Tracer } from "./tracer.js";

function spansOf(open: OpenSpans, count: number): SpanGroup {
  const tracer = new Tracer(api, api.trace.getTracer("test"), new ManualClock());
  const spans = new SpanGroup(open, tracer, { method: "a", verb: "Ack", kind: server, startMs: 0, call: undefined });
  for (let item = 0; item < count; item++) spans.begin(item, undefined, {});
  return spans;
}

it("spans that have ended are not kept, and do not count", () => {
  const open = new OpenSpans(32);
  const [waiting, done, failed] = [1, 10, 10].map((count) => spansOf(open, count));
  done.end();
  failed.fail("internal");
  spansOf(open, 30);
  expect([waiting, done, failed].map(({ isEmpty }) => isEmpty)).toEqual([false, true, true]);
});

it("above the limit of open spans, those of the oldest frame are dropped", () => {
  const open = new OpenSpans(32);
  const frames = [1, 2, 3, 4].map(() => spansOf(open, 10));
  expect(frames.map(({ isEmpty }) => isEmpty)).toEqual([true, false, false, false]);
});
