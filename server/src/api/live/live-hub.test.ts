// Tests the hub that sends live updates to dashboards.

import { create } from "@bufbuild/protobuf";
import { WatchRequestSchema } from "@corvo/gen/corvo/v1/live_pb.js";
import { ManualClock } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { expect, it, onTestFinished, vi } from "vitest";
import type { LiveDeps } from "./deps.js";
import { LiveHub } from "./live-hub.js";

it.each([
  { processorMs: 1, pauseMs: 250 },
  { processorMs: 1000, pauseMs: 24_000 },
])(
  "after a round of 1 s with $processorMs ms of processor time, pauses for $pauseMs ms",
  async ({ processorMs, pauseMs }) => {
    const clock = new ManualClock();
    onTestFinished(() => void vi.restoreAllMocks());
    vi.spyOn(process, "cpuUsage").mockReturnValue({ user: processorMs * 1000, system: 0 });
    // Each round looks at the events once.
    let rounds = 0;
    const events = {
      get lastSeq(): number {
        rounds++;
        clock.jump(1000);
        return 0;
      },
    };
    const deps = { clock, replica: { engine: { events, appliedIndex: 1 } }, options: {}, readTurns: { next() {} } };
    const hub = new LiveHub(deps as unknown as LiveDeps);
    onTestFinished(
      hub.watch({} as Call, create(WatchRequestSchema), {
        send() {},
        end: (cause) => expect.unreachable(cause.message),
      }),
    );
    await clock.whenTimerIsSet(pauseMs);
    clock.advance(pauseMs - 1);
    expect(rounds).toBe(1);
    clock.advance(1);
    expect(rounds).toBe(2);
  },
);
