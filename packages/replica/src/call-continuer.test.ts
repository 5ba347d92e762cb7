// Tests that the children of a retried workflow continue in order, and that an unreadable child is retried later.

import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, it, vi } from "vitest";
import { CallContinuer } from "./call-continuer.js";
import type { Command } from "./commands.js";
import { LookupSubmitter } from "./lookup-submitter.js";
import { JobDamaged } from "./repairing-reader.js";

it("a child that waits for its repair does not stop the server, and is tried again only after a pause", async () => {
  const engine = {
    hasCallsToContinue: true,
    callsToContinue: (_max: number, without: Set<string>) =>
      without.has("parent") ? [] : [{ jobId: "child", parentId: "parent", step: "pay" }],
    dependencies: () => undefined,
    needsArchive: () => 1,
  };
  const find = vi.fn(() => Promise.reject(new JobDamaged(1, undefined)));
  const timers: (() => void)[] = [];
  const clock = { soon: (run: () => void) => run(), after: (_ms: number, run: () => void) => timers.push(run) };
  const host = { notServing() {}, fail: vi.fn(), soon: clock.soon };
  const lookups = new LookupSubmitter(engine as never, { find } as never, host as never);
  const continuer = new CallContinuer(engine as never, clock as never, () => true, lookups.submit.bind(lookups));

  continuer.propose();
  await nextTurn();
  continuer.propose();
  expect(host.fail).not.toHaveBeenCalled();
  expect(find).toHaveBeenCalledOnce();
  await nextTurn(timers[0]());
  expect(find).toHaveBeenCalledTimes(2);
});

it("children continue in their order, however long their records take to read", async () => {
  const engine = {
    hasCallsToContinue: true,
    callsToContinue: () => ["first", "second"].map((jobId) => ({ jobId, parentId: "parent", step: jobId })),
    dependencies: () => undefined,
    needsArchive: () => 1,
    valuesToAttach: () => [],
  };
  const find = vi.fn().mockImplementationOnce(() => nextTurn());
  const added: string[] = [];
  const add = ({ body }: Command) => added.push(/first|second/.exec(Buffer.from(body).toString())![0]);
  const host = { add, notServing() {}, soon: (run: () => void) => run() };
  const lookups = new LookupSubmitter(engine as never, { find } as never, host as never);

  new CallContinuer(engine as never, host as never, () => true, lookups.submit.bind(lookups)).propose();
  await vi.waitFor(() => expect(added).toHaveLength(2));
  expect(added).toEqual(["first", "second"]);
});
