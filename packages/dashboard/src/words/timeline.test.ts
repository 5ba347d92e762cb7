import { create } from "@bufbuild/protobuf";
import { SubscribeEventSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, it } from "vitest";
import { timelineOf } from "./timeline.js";

it("divides a job's life into waiting, running and back-off", () => {
  const at = (seconds: number, type: string, attempt = 0) =>
    create(SubscribeEventSchema, { type, atNs: BigInt(seconds) * 1_000_000_000n, attempt });
  const events = [at(0, "enqueued"), at(5, "started", 1), at(6, "failed", 1), at(6, "retrying"), at(16, "promoted")];
  expect(timelineOf([...events, at(20, "started", 2)])).toEqual([
    { kind: "wait", fromMs: 0, toMs: 5000, attempt: 0, ok: true },
    { kind: "run", fromMs: 5000, toMs: 6000, attempt: 1, ok: false },
    { kind: "back", fromMs: 6000, toMs: 16_000, attempt: 0, ok: true },
    { kind: "wait", fromMs: 16_000, toMs: 20_000, attempt: 0, ok: true },
    { kind: "run", fromMs: 20_000, attempt: 2, ok: true },
  ]);
});

it("continues an attempt or a suspension when a step's question is asked or answered", () => {
  const types = ["started", "rejected", "suspended", "held", "approved", "resumed"];
  const events = types.map((type, ms) =>
    create(SubscribeEventSchema, { type, atNs: BigInt(ms * 1e6), dataJson: '{"kind":"question"}' }),
  );
  expect(timelineOf(events).map(({ kind, toMs }) => `${kind} ${toMs}`)).toEqual([
    "run 2",
    "suspended 5",
    "wait undefined",
  ]);
});
