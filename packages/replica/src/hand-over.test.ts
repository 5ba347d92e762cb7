// Tests that commands which are held during a transfer of leadership always get a reply.

import { ManualClock } from "@corvo/protocol";
import { expect, test, vi } from "vitest";
import type { Command, Reply } from "./commands.js";
import { HandOver } from "./hand-over.js";
import type { Leadership } from "./leadership.js";

test("a held command gets its reply although a second hand-over has started meanwhile", () => {
  const handOver = new HandOver(new ManualClock(), () => false, { leads: true } as Leadership, vi.fn());
  const reject = vi.fn();
  void handOver.run(vi.fn(), 1000);
  handOver.hold({ body: new Uint8Array() } as Command, { reject } as unknown as Reply);
  void handOver.run(vi.fn(), 1000);
  handOver.rejectHeld();
  expect(reject).toHaveBeenCalledOnce();
});
