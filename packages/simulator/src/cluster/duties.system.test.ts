import { readFileSync } from "node:fs";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodePutScheduleRequest } from "@corvo/gen/corvo/v1/schedule_fast.js";
import { Verb } from "@corvo/protocol";
import { coreUrl } from "@corvo/raft";
import type { Calendar } from "@corvo/replica";
import { beforeAll, expect, test } from "vitest";
import type { Command } from "../model/command.js";
import { Cluster } from "./cluster.js";

let core: WebAssembly.Module;
beforeAll(async () => {
  core = await WebAssembly.compile(readFileSync(coreUrl));
});

/** Every whole second, whatever the expression is. */
const seconds: Calendar = {
  next: (_cron, _zone, afterMs) => (Math.floor(afterMs / 1000) + 1) * 1000,
  past: (_cron, _zone, afterMs, untilMs, max) => {
    const slots: number[] = [];
    for (let at = Math.floor(untilMs / 1000) * 1000; at > afterMs && slots.length < max; at -= 1000) slots.unshift(at);
    return slots;
  },
};

/** Three members, and what happened on them: each event once, from the member that applied it first. */
class Watched extends Cluster {
  readonly events: { type: string; jobSeq: number; atMs: number; data: string }[] = [];
  private seen = 0;

  static async formed(): Promise<Watched> {
    const cluster = new Watched({ seed: 1, core, calendar: seconds, eventsKept: 10_000 });
    cluster.applied = (_machine, _index, engine) => {
      for (const { seq, type, jobSeq, data } of engine.eventsSince(cluster.seen, 100_000)) {
        cluster.seen = seq;
        const text = new TextDecoder().decode(data);
        cluster.events.push({ type, jobSeq, atMs: cluster.world.clock.nowMs(), data: text });
      }
    };
    await cluster.form(3);
    return cluster;
  }

  async call(command: Command): Promise<unknown> {
    return this.world.await((await this.serving()).process!.node.call(command));
  }

  /** One leader after the other is killed and comes back. */
  async killLeaders(times: number): Promise<void> {
    for (let n = 0; n < times; n++) {
      const leader = await this.serving();
      leader.end("kill");
      await this.world.run(() => false, 1700);
      await this.world.await(leader.start());
      await this.world.run(() => false, 900);
    }
  }
}

test.each([
  ["equal clocks", [0, 0, 0]],
  ["clocks that differ by up to 800 ms", [-400, 0, 400]],
])("each slot of a schedule runs once while leaders are killed, with %s", async (_, offsets) => {
  const cluster = await Watched.formed();
  for (const [i, machine] of cluster.machines.entries()) machine.wallOffsetMs = offsets[i];
  const w = new Writer();
  encodePutScheduleRequest(w, { name: "all", cron: "* * * * * *", job: { queue: "q" }, overlap: 2, catchUp: 3 });
  const { replica } = (await cluster.serving()).process!.opened;
  const input = { verb: Verb.PUT_SCHEDULE, flags: 0, namespace: "", principal: "", requestHash: undefined };
  expect(await cluster.world.await(replica.call({ ...input, body: w.copy() }))).toBeInstanceOf(Uint8Array);
  await cluster.killLeaders(6);
  const slots = cluster.events.flatMap(({ type, data }) => (type === "schedule_fired" ? JSON.parse(data).slot_ms : []));
  expect(slots.length).toBeGreaterThan(12);
  expect(slots).toEqual(slots.map((_, i) => slots[0] + 1000 * i));
});

test("leases end once, scheduled jobs start once, and neither is early, while leaders are killed", async () => {
  const cluster = await Watched.formed();
  const startMs = cluster.world.clock.nowMs();
  for (let i = 0; i < 10; i++)
    await cluster.call({ verb: "enqueue", job: { queue: "later", scheduledAtMs: startMs + 1000 + i * 700 } });
  for (let i = 0; i < 5; i++) await cluster.call({ verb: "enqueue", job: { queue: "q", maxRetries: 1 } });
  const fetch = { count: 5, queues: ["q"], workerId: "dead", hostname: "host", leaseDuration: 4 };
  await cluster.call({ verb: "fetchBatch", ...fetch });
  const leasedMs = cluster.world.clock.nowMs();
  await cluster.killLeaders(6);
  const of = (type: string) => cluster.events.filter((event) => event.type === type);
  expect(of("promoted").map(({ jobSeq }) => jobSeq)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
  for (const { jobSeq, atMs } of of("promoted")) expect(atMs).toBeGreaterThanOrEqual(startMs + 300 + jobSeq * 700);
  expect(of("reclaimed").map(({ jobSeq }) => jobSeq)).toEqual([11, 12, 13, 14, 15]);
  for (const { atMs } of of("reclaimed")) expect(atMs - leasedMs).toBeGreaterThanOrEqual(3990);
  expect(of("dead")).toHaveLength(5);
});

test("a wrong clock does not become the time of the log when its node leads", async () => {
  const cluster = await Watched.formed();
  await cluster.world.run(() => false, 2500);
  const old = await cluster.serving();
  for (const machine of cluster.machines)
    if (machine !== old) machine.wallOffsetMs = machine.id % 2 === 0 ? 7_200_000 : 0;
  const wrong = cluster.machines.find(({ wallOffsetMs }) => wallOffsetMs !== 0)!;
  await cluster.world.run(() => false, 2500);
  expect(await cluster.world.await(old.process!.nodes.handOver(wrong.name))).toBe(true);
  await cluster.serving();
  expect(cluster.leader).toBe(wrong);
  await cluster.call({ verb: "enqueue", job: { queue: "q" } });
  const errorMs = () => wrong.engine!.logTimeMs - cluster.world.clock.nowMs();
  expect(Math.abs(errorMs())).toBeLessThan(60);
  wrong.wallOffsetMs = -7_200_000;
  await cluster.call({ verb: "enqueue", job: { queue: "q" } });
  expect(Math.abs(errorMs())).toBeLessThan(110);
});
