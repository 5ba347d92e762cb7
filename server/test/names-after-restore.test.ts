// Work that Corvo creates again after a restore has the same key, and no position that a client holds is used twice.

import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { serve, type TestServer } from "./harness.js";
import { entriesIn } from "./output-client.js";
import type { Rest } from "./rest.js";
import { withoutSearch } from "./small-files.js";
import { call, completeStep, discard, type Lease, writeSteps } from "./step-updates.js";

let server: TestServer;
let rest: Rest;
beforeEach(async () => {
  server = await serve(withoutSearch);
  ({ rest } = server);
});
afterEach(() => server.stop());

/** Takes a backup, and returns the function that restores it a moment later. */
async function backUp(): Promise<() => Promise<void>> {
  const { text } = await rest.get("admin/backup");
  return async () => {
    await server.advance(10);
    expect((await rest.post("admin/restore", text)).status).toBe(200);
  };
}

const take = (queue: string) => rest.take(queue, 600);
const ack = ({ job_id, fence }: Lease) => rest.post(`ack/${job_id}`, { fence });
const commit = ({ job_id, fence }: Lease, ...payloads: number[]) =>
  rest.post(`jobs/${job_id}/commit`, {
    fence,
    keep: true,
    jobs: payloads.map((payload) => ({ queue: "new", payload })),
  });

describe("stable keys", () => {
  /** Fetches the jobs that Corvo has created. */
  async function created() {
    await server.advance(10);
    const { jobs } = (await rest.post("fetch/batch", { queues: ["new"], worker_id: "w", count: 100 })).json;
    return jobs as (Lease & { stable_key?: string })[];
  }

  const addFirst = (options = {}) => rest.add("first", options);
  const chain = { steps: [{ queue: "first" }, { queue: "new" }], on_failure: { queue: "new" } };
  const job = { queue: "new" };
  const causes: Record<string, { prepare(): Promise<unknown>; act(lease: Lease): Promise<unknown>; count: number }> = {
    "children of steps": {
      prepare: addFirst,
      act: (lease) => writeSteps(rest, lease, { start: [call("a", job), call("b", job)] }),
      count: 2,
    },
    "undo jobs": {
      prepare: addFirst,
      act: (lease) => completeStep(rest, lease, "charge", 1, { undo: job }).then(() => discard(rest, lease, "no")),
      count: 1,
    },
    "equal jobs in commits": {
      prepare: addFirst,
      act: (lease) => commit(lease, 1, 1).then(() => commit(lease, 1)),
      count: 3,
    },
    "next jobs of chains": { prepare: () => addFirst({ chain }), act: ack, count: 1 },
    "failure handlers": { prepare: () => addFirst({ chain }), act: (lease) => discard(rest, lease, "no"), count: 1 },
    "callbacks of batches": {
      prepare: () => rest.post("enqueue/batch", { jobs: [{ queue: "first" }], batch: { callback_queue: "new" } }),
      act: ack,
      count: 1,
    },
  };

  it.each(Object.entries(causes))("%s get new IDs, but keep their keys", async (_, { prepare, act, count }) => {
    await prepare();
    await prepare();
    const restore = await backUp();
    const work = async () => {
      for (let i = 0; i < 2; i++) await act(await take("first"));
      return await created();
    };
    const before = await work();
    await restore();
    const after = await work();
    expect(new Set([...before, ...after].map(({ job_id }) => job_id)).size).toBe(4 * count);
    expect(new Set(before.map(({ stable_key }) => stable_key)).size).toBe(2 * count);
    expect(after.map(({ stable_key }) => stable_key)).toEqual(before.map(({ stable_key }) => stable_key));
  });

  it("a scheduled run keeps its key, which no other run has", async () => {
    for (const name of ["a", "b"]) await rest.post("schedules", { name, cron: "* * * * *", overlap: "allow", job });
    const restore = await backUp();
    const keys = async () => (await created()).map(({ job_id, stable_key }) => stable_key ?? job_id).sort();
    await server.advance(60_000);
    const before = await keys();
    await restore();
    expect(await keys()).toEqual(before);
    await server.advance(60_000);
    for (let i = 0; i < 2; i++) await rest.post("schedules/a/run", {});
    expect(new Set([...before, ...(await keys())]).size).toBe(6);
  });

  it("other work in the same position of a commit gets another key", async () => {
    await addFirst();
    const restore = await backUp();
    await commit(await take("first"), 1);
    const [before] = await created();
    await restore();
    await commit(await take("first"), 2);
    expect((await created())[0].stable_key).not.toBe(before.stable_key);
  });

  it("the keys of steps start with the job's key, which a retry as a new job does not take over", async () => {
    const parent = await addFirst();
    await commit(await take("first"), 1);
    const [child] = await created();
    await completeStep(rest, child, "charge");
    await ack(child);
    expect((await rest.get(`jobs/${child.job_id}/steps`)).json.steps[0].key).toBe(`${child.stable_key}/1/charge`);
    const { new_job_id } = (await rest.post(`jobs/${child.job_id}/retry`, { as_new: true })).json;
    const shown = await Promise.all([parent, child.job_id, new_job_id].map((id) => rest.job(id)));
    expect(shown.map(({ stable_key }) => stable_key)).toEqual([parent, child.stable_key, new_job_id]);
  });

  it("a caller cannot choose a key", async () => {
    await expect(server.rpc.worker.enqueue({ queue: "q", stableKey: "mine" })).rejects.toThrow("set by the server");
  });
});

describe("positions", () => {
  const addJobs = (count: number) => rest.post("enqueue/batch", { jobs: Array(count).fill({ queue: "q" }) });
  const listEvents = async (after: number) => (await rest.get(`cluster/events?after_seq=${after}`)).json;

  /** Returns the first events of a subscription. */
  async function subscribe(after: number, count: number) {
    const events = [];
    for await (const event of server.rpc.worker.subscribe({ lastEventId: BigInt(after) }))
      if (events.push(event) === count) break;
    return events;
  }

  it("a reader of events gets a gap, and then every event since the restore", async () => {
    await addJobs(5);
    const restore = await backUp();
    await addJobs(30);
    const after = (await listEvents(0)).last_seq;
    await restore();
    await addJobs(40);
    const [gap, ...events] = (await listEvents(after)).events;
    expect([gap.type, gap.data]).toEqual(["gap", { from: after + 1, to: gap.seq }]);
    expect(events.filter(({ type }: { type: string }) => type === "enqueued")).toHaveLength(40);
    const streamed = await subscribe(after, 1 + events.length);
    expect(streamed.map(({ seq }) => Number(seq))).toEqual([gap, ...events].map(({ seq }) => seq));
  });

  it("a reader who is ahead of the server gets a gap, and then every event", async () => {
    await addJobs(3);
    const types = (events: { type: string }[]) => events.map(({ type }) => type);
    const all = ["gap", ...types((await listEvents(0)).events)];
    expect(types((await listEvents(1000)).events)).toEqual(all);
    expect(types(await subscribe(1000, all.length))).toEqual(all);
  });

  it("a read does not wait for a log index that the restore has lost", async () => {
    const restore = await backUp();
    for (let i = 0; i < 20; i++) await addJobs(1);
    const { logIndex } = await server.rpc.worker.enqueue({ queue: "q" });
    await restore();
    expect((await server.rpc.worker.enqueue({ queue: "q" })).logIndex).toBeGreaterThan(logIndex);
  });

  const write = ({ job_id, fence }: Lease, ...lines: string[]) =>
    rest.post("output", { chunks: [{ job_id, fence, entries: lines.map((text) => ({ kind: "log", text })) }] });
  const read = async (id: string, after: number) =>
    entriesIn((await rest.get(`jobs/${id}/output?follow=false&after=${after}`)).text);

  it.each([
    { saved: [], written: ["new"] },
    { saved: ["saved"], written: ["new", "newer"] },
    { saved: [], written: [] },
  ])("a reader of output gets a gap, and then $written and the end", async ({ saved, written }) => {
    const id = await rest.add("q");
    const first = await take("q");
    if (saved.length > 0) await write(first, ...saved);
    await rest.post(`release/${id}`, { fence: first.fence });
    const restore = await backUp();
    await write(await take("q"), "lost", "lost", "lost");
    const after = (await read(id, 0)).at(-1)!.seq;
    await restore();
    const lease = await take("q");
    if (written.length > 0) await write(lease, ...written);
    await ack(lease);
    const entries = await read(id, after);
    expect(entries.map(({ kind, text }) => text ?? kind)).toEqual(["gap", ...written, "end"]);
    for (const [i, { seq }] of entries.entries()) expect(await read(id, seq)).toEqual(entries.slice(i + 1));
  });
});
