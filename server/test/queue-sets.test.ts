import { systemClock } from "@corvo/protocol";
import { expect, it, onTestFinished } from "vitest";
import { Bench } from "../../packages/engine/test/kit.js";
import { FetchWaiters } from "../../packages/replica/src/fetch-waiters.js";
import { QueueSets } from "../src/features/workers/queue-sets.js";

const caller = { flags: 0, namespace: "acme" };

/** One namespace has room for two sets with patterns. */
function smallCache() {
  const waiters = new FetchWaiters(systemClock);
  onTestFinished(() => waiters.wakeAll());
  const replica = { engine: new Bench().engine, waiters };
  const sets = new QueueSets(replica as unknown as ConstructorParameters<typeof QueueSets>[0], 300 * 1024);
  return { sets, waiters };
}

it("forgets idle queue sets to make room, but not those that a fetch is waiting for", () => {
  const { sets, waiters } = smallCache();
  const add = (pattern: string, who = caller) =>
    sets.add(who, { selectors: [{ queue: "", pattern, weight: 0 }], strict: false });
  const [waiting, idle] = [add("a*"), add("b*")];
  waiters.sleep(waiting.selection, 60_000, () => {});
  waiters.sleep(add("c*").selection, 60_000, () => {});
  expect([waiting, idle].map(({ id }) => sets.find(caller, id).id)).toEqual([waiting.id, ""]);
  expect(() => add("d*")).toThrow("Too many workers");
  expect(add("d*", { ...caller, namespace: "beta" }).id).not.toBe("");
});

it("has room for many workers that each have a queue of their own", () => {
  const { sets } = smallCache();
  const ids = Array.from({ length: 30 }, (_, host) => {
    const selectors = ["shared", `host-${host}`].map((queue) => ({ queue, pattern: "", weight: 0 }));
    return sets.add(caller, { selectors, strict: false }).id;
  });
  expect(ids.map((id) => sets.find(caller, id).id)).toEqual(ids);
});
