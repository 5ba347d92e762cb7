import { setImmediate } from "node:timers/promises";
import { ManualClock } from "@corvo/protocol";
import { beforeEach, expect, test } from "vitest";
import { inGroupOf } from "../cluster/in-group.js";
import type { Membership } from "../cluster/membership.js";
import type { Log } from "../log.js";
import { ShardLoads } from "./loads.js";
import { spreadLeaders } from "./spread.js";

let clock: ManualClock;
beforeEach(() => {
  clock = new ManualClock();
});

/** One shard as node a sees it, which leads it. Node c has the faults. */
function shardOf(shard: number, asked: string[]) {
  const c = { voter: true, answers: true, behind: false, current: true, mayLead: true, takesOver: true };
  const self = { id: 1, name: "a" };
  const membership = {
    takesWrites: true,
    clock,
    file: {},
    mender: {},
    self,
    leader: self,
    whenLeader: async () => self,
    peers: { heardMs: () => clock.monotonicMs(), isConnected: (id: number) => id !== 3 || c.answers },
    reports: { isBehind: (id: number) => id === 3 && c.behind },
    health: { mayLead: true, otherMayLead: (id: number) => id !== 3 || c.mayLead },
    members: {
      all: () => ["a", "b", "c"].map((name, i) => ({ id: i + 1, name, voter: name !== "c" || c.voter })),
      isCurrent: (id: number) => id !== 3 || c.current,
      async handOver(name: string) {
        asked.push(`${shard} to ${name}`);
        if (name === "c" && !c.takesOver) return false;
        membership.leader = { id: name === "b" ? 2 : 3, name };
        return true;
      },
    },
  };
  return { c, membership };
}

function cluster(count = 4) {
  const asked: string[] = [];
  const shards = Array.from({ length: count }, (_, shard) => shardOf(shard, asked));
  const memberships = shards.map(({ membership }) => inGroupOf(membership as unknown as Membership, {} as never));
  spreadLeaders(memberships, { perSecond: shards.map(() => 0) }, { info() {}, debug() {} } as unknown as Log, clock);
  const askedWithin = async (seconds: number): Promise<string[]> => {
    for (let step = 0; step < 4 * seconds; step++) {
      clock.advance(250);
      await setImmediate();
    }
    return asked.splice(0);
  };
  return { shards, askedWithin };
}

test.each([{ voter: false }, { answers: false }, { behind: true }, { current: false }])(
  "nothing moves while a member of one shard has %o",
  async (fault) => {
    const { shards, askedWithin } = cluster();
    const before = { ...shards[1].c };
    Object.assign(shards[1].c, fault);
    expect(await askedWithin(60)).toEqual([]);
    Object.assign(shards[1].c, before);
    expect(await askedWithin(60)).toEqual(["1 to b", "2 to c", "3 to b"]);
  },
);

test("only the leader of the first shard decides", async () => {
  const { shards, askedWithin } = cluster();
  shards[0].membership.takesWrites = false;
  expect(await askedWithin(60)).toEqual([]);
});

test("a node that should not lead one shard gets none", async () => {
  const { shards, askedWithin } = cluster();
  shards[3].c.mayLead = false;
  expect(await askedWithin(60)).toEqual(["1 to b", "2 to b", "3 to b"]);
});

test("a node that does not take over is asked less and less often", async () => {
  const { shards, askedWithin } = cluster(3);
  shards[2].c.takesOver = false;
  expect(await askedWithin(60)).toEqual(["1 to b", "2 to c", "2 to c"]);
  await askedWithin(600);
  expect(await askedWithin(600)).toHaveLength(2);
});

test("a load is the events of about the last 10 s", () => {
  const events = [{ lastSeq: 9000 }, { lastSeq: 0 }];
  const loads = new ShardLoads(events, clock);
  for (let second = 0; second <= 10; second++) {
    events[1].lastSeq += 1000;
    clock.advance(1000);
  }
  expect(loads.perSecond).toEqual([0, 632.1]);
});
