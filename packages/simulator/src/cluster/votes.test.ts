import { readFileSync } from "node:fs";
import { coreUrl } from "@corvo/raft";
import { beforeAll, expect, test } from "vitest";
import { expectPlantedBugFound, forEachSeed } from "../../../../tools/seeded.js";
import type { Bug } from "./bugs.js";
import { Cluster } from "./cluster.js";

let core: WebAssembly.Module;
beforeAll(async () => {
  core = await WebAssembly.compile(readFileSync(coreUrl));
});

/**
 * Two members that do not reach each other ask the third for its vote. It loses power right after the first one has it.
 * Returns the terms in which both have led.
 */
async function termsWithTwoLeaders(seed: number, bug?: Bug): Promise<number[]> {
  const cluster = new Cluster({ seed, core, founders: 3, bug });
  const led = new Map<number, Set<number>>();
  cluster.changed = ({ id, process }) => {
    const { role, term } = process!.opened.raft;
    if (role === "leader") led.set(term, (led.get(term) ?? new Set()).add(id));
  };
  await cluster.form(3);
  await cluster.world.run(() => false, 2000);
  const voter = await cluster.serving();
  const [one, other] = cluster.machines.filter((machine) => machine !== voter);
  const leads = ({ process }: typeof one) => process?.opened.raft.role === "leader";
  cluster.links.cut(one.name, other.name);
  cluster.links.cut(other.name, one.name);
  const restart = async () => {
    voter.end("power");
    await cluster.world.await(voter.start());
  };
  await restart();
  await cluster.until(() => cluster.machines.some(leads), "one of them leads");
  if (leads(voter)) return []; // it voted for itself
  const [first, next] = leads(one) ? [one, other] : [other, one];
  cluster.links.isolate(first.name);
  await restart();
  await cluster.until(() => leads(next) || leads(voter), "another one leads");
  await cluster.world.run(() => false, 5);
  return [...led].flatMap(([term, ids]) => (ids.size > 1 ? term : []));
}

/** With this seed, the faults come at the moment at which an unsynced vote is lost. */
const revealingSeed = 8;

test("a vote counts after a power cut", () =>
  forEachSeed([1, 2, revealingSeed], 0.1, async (seed) => expect(await termsWithTwoLeaders(seed)).toEqual([])));

// With most seeds such a disk also damages the log, so that the voter does not start any more.
test("if a vote were not synced, two members would lead in one term", () =>
  expectPlantedBugFound(revealingSeed, async (seed) => {
    const terms = await termsWithTwoLeaders(seed, "votes before the sync").catch(() => []);
    return terms.length > 0;
  }));
