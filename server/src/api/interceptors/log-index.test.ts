// Tests the interceptor that lets clients read their own writes.

import { ManualClock } from "@corvo/protocol";
import { type Call, OpenLimit } from "@corvo/transport";
import { expect, it } from "vitest";
import { Identity, Principal } from "../../auth/principal.js";
import type { RpcDeps } from "../../rpc/deps.js";
import { applied } from "../../rpc/index-waits.js";

it("only callers with a credential wait for an index, and only so many", async () => {
  const engine = { appliedIndex: 1 };
  const wakes: (() => void)[] = [];
  const deps = {
    clock: new ManualClock(),
    replica: { engine },
    open: { waitingReads: new OpenLimit("reads", 1, undefined, "OVERLOADED") },
    indexWaits: { wait: () => new Promise<void>((resolve) => wakes.push(resolve)) },
  } as unknown as RpcDeps;
  const ask = (credential: Identity["credential"], index: number): Promise<void> =>
    applied(deps, { principal: new Principal(new Identity(credential, ""), "default") } as Call, index);
  await expect(ask(undefined, 2)).rejects.toMatchObject({ reason: "BEHIND" });
  for (const index of [2, 3]) {
    const first = ask("key", index);
    await expect(ask("key", index)).rejects.toMatchObject({ reason: "OVERLOADED" });
    engine.appliedIndex = index;
    wakes.pop()!();
    await first;
  }
  expect(wakes).toEqual([]);
});
