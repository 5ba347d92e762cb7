// Tests the checks that keep a node from starting when it may have lost acknowledged entries or its cluster file.

import { confOf, encodeConf } from "@corvo/raft";
import { expect, onTestFinished, test, vi } from "vitest";
import { damageIn } from "./damage.js";
import { assertAlone, assertSynced, machineBootId } from "./log-end.js";

test("a member without its cluster file does not wait for votes that it cannot get", async () => {
  const stores = (...voters: number[]) => {
    const snapshots = { list: async () => [{ conf: encodeConf(confOf(...voters)) }] };
    return { identity: { nodeId: 2 }, snapshots } as unknown as Parameters<typeof assertAlone>[0];
  };
  const keys = [Buffer.alloc(32)];
  for (const cluster of [
    { keys: [], peerPortGiven: true },
    { keys, peerPortGiven: false },
  ]) {
    await expect(assertAlone(stores(1, 2, 3), cluster)).rejects.toThrow(/cluster\.json.*--join/);
    await assertAlone(stores(2), cluster);
  }
  await assertAlone(stores(1, 2, 3), { keys, peerPortGiven: true });
});

test("with --durable=false, an unclean end of the machine is damage of a member; the end of its process is none", () => {
  const others = ["host:9000"];
  const start = machineBootId();
  const check = (sealed: boolean, unsynced: string | undefined, known = others) => {
    try {
      assertSynced({ sealed }, { unsynced, others: known }, start);
      return "whole";
    } catch (cause) {
      return damageIn(cause);
    }
  };
  expect(check(false, "an earlier start")).toMatch(/was running with --durable=false/);
  expect(check(true, "an earlier start")).toBe("whole");
  expect(check(false, start)).toBe("whole");
  expect(check(false, undefined)).toBe("whole");
  expect(check(false, "an earlier start", [])).toBe("whole"); // A single node has no peer to copy from.
});

test("without Linux's boot ID, as on macOS, a reboot is recognized by the time of the boot", () => {
  const clock = vi.spyOn(Date, "now");
  onTestFinished(() => clock.mockRestore());
  const restartAfterBootAt = (offsetMs: number) => {
    const unsynced = machineBootId("/no/such/file");
    clock.mockReturnValueOnce(Date.now() + offsetMs);
    const start = machineBootId("/no/such/file");
    return () => assertSynced({ sealed: false }, { unsynced, others: ["host:9000"] }, start);
  };
  expect(restartAfterBootAt(1000)).not.toThrow();
  expect(restartAfterBootAt(60_000)).toThrow("the machine went down");
});
