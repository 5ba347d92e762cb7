// Each SDK stores 3 MB as a payload, a result, a checkpoint, a step's result and a signal, in a cluster with the default
// limits. It reads them again from the next leader, and then from another server to which a backup has been restored.
import { afterAll, beforeAll, expect, test } from "vitest";
import { Bed } from "./bed.js";
import { casesOf } from "./case.js";
import { runnerKey } from "./dev-servers.js";
import { playCases, sdkNames } from "./suite.js";
import type { Json } from "./values.js";

const length = 3_000_000;
const large = `$long:${length}`;

let cluster: Bed;
let restored: Bed;
beforeAll(async () => {
  [cluster, restored] = await Promise.all([Bed.start({ nodes: 3, shards: 1 }), Bed.start({ nodes: 1, shards: 1 })]);
});
afterAll(() => Promise.all([cluster?.close(), restored?.close()]));

type Steps = Record<string, Json>[];

/** The steps of one SDK. Its queues outlast a case, and enqueueing a job again finds it by its idempotency key. */
function storyOf(sdk: string) {
  const enqueue = (name: string, payload: Json = 1) => ({
    enqueue: { queue: `${sdk}.${name}`, payload, options: { idempotencyKey: `${sdk}.${name}` } },
    as: name,
  });
  const enqueues: Steps = [enqueue("plain", large), enqueue("step"), enqueue("signal")];
  const work = {
    work: {
      worker: "=w",
      handlers: [
        { queue: `${sdk}.plain` },
        { queue: `${sdk}.step`, program: [{ step: "big", program: [{ text: length }] }, { waitFor: "end" }] },
        { queue: `${sdk}.signal`, program: [{ waitFor: "big" }, { waitFor: "end" }] },
      ],
    },
  } as Steps[0];
  const store: Steps = [
    ...enqueues,
    { signalJob: { id: "$signal.id", name: "big", value: large } },
    work,
    { event: { event: "started", job: { id: "$plain.id" } }, as: "run", gives: { job: { payload: large } } },
    { checkpoint: { run: "$run.run", value: large } },
    { finish: { run: "$run.run", outcome: { return: large } } },
    { finished: { id: "$plain.id" } },
    { reaches: { id: "$step.id", state: "waiting" } },
    { reaches: { id: "$signal.id", state: "waiting" } },
  ];
  const read: Steps = [
    { job: { id: "$plain.id" }, gives: { state: "completed", payload: large, checkpoint: large, result: large } },
    { steps: { id: "$step.id" }, gives: { steps: [{ result: [large] }, { name: "end" }] } },
    { steps: { id: "$signal.id" }, gives: { steps: [{ result: large }, { name: "end" }] } },
  ].map((step) => ({ ...step, eventually: true }) as Steps[0]);
  // A new worker has no records, so the handlers can only return what the server has given them.
  const resume: Steps = [
    { signalJob: { id: "$step.id", name: "end", value: 1 } },
    { signalJob: { id: "$signal.id", name: "end", value: 2 } },
    work,
    { finished: { id: "$step.id" }, gives: { state: "completed", result: [[large], 1] } },
    { finished: { id: "$signal.id" }, gives: { state: "completed", result: [large, 2] } },
  ];
  return { failover: [...store, { killLeader: {} }, ...read], restore: [...enqueues, ...read, ...resume] };
}

async function play(bed: Bed, sdk: string, steps: Steps): Promise<void> {
  const { passed, wrong } = await playCases(bed, sdk, casesOf("large values", [{ name: sdk, steps }]));
  expect(wrong.map(({ why }) => why.slice(0, 500))).toEqual([]);
  expect(passed).toBe(1);
}

// The time includes building the drivers.
test("values of 3 MB survive a failover and a restore in each SDK", { timeout: 900_000 }, async () => {
  for (const sdk of sdkNames()) await play(cluster, sdk, storyOf(sdk).failover);

  const backup = await (await cluster.call("GET", "admin/backup?format=archive")).bytes();
  const request = { method: "POST", headers: { "x-api-key": runnerKey }, body: backup };
  const response = await fetch(`${restored.apiUrl}/admin/restore`, request);
  expect(response.status, await response.text()).toBe(200);
  const pending = () => restored.pending(`${sdkNames()[0]}.plain`);
  await expect.poll(pending, { timeout: 60_000 }).toBe(0);

  for (const sdk of sdkNames()) await play(restored, sdk, storyOf(sdk).restore);
});
