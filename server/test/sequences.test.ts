// Sequences and time limits as a client sees them. The engine's transcripts cover the rules in detail.
import { SequenceMode } from "@corvo/gen/corvo/v1/flow_pb.js";
import { EnqueueOutcome } from "@corvo/gen/corvo/v1/worker_pb.js";
import { beforeAll, expect, test } from "vitest";
import { clients, serve, type TestServer } from "./harness.js";
import type { Rest } from "./rest.js";
import { withoutSearch } from "./small-files.js";

let server: TestServer;
let rest: Rest;
beforeAll(async () => {
  server = await serve(withoutSearch);
  ({ rest } = server);
});

const inSequence = (sequence: object = {}) => ({ flow: { sequence: { key: "k", ...sequence } } });

test("a flow arrives intact, and a merge responds with 200 and the ID of the existing job", async () => {
  await rest.call("PUT", "limits/tenant", { queues: ["docs"], concurrency: 2 });
  const flow = {
    group: "acme",
    limits: [{ name: "tenant", key: "acme", cost: 1 }],
    sequence: { key: "doc-7", mode: "replace" },
  };
  const id = await rest.add("docs", { flow, payload: 1, time_limit: "5m" });
  const merged = await rest.post("enqueue", { queue: "docs", flow, payload: 2 });
  expect([merged.status, merged.json]).toEqual([
    200,
    { job_id: id, status: "merged", merged: true, unique_existing: false },
  ]);
  const viaRpc = { queue: "docs", payloadJson: "3", flow: { sequence: { key: "doc-7", mode: SequenceMode.REPLACE } } };
  const batch = await server.rpc.worker.enqueueBatch({ jobs: [viaRpc] });
  expect([batch.jobIds, batch.outcomes]).toEqual([[id], [EnqueueOutcome.MERGED]]);
  const expected = { flow, payload: 3, time_limit_ms: 300_000 };
  expect(await rest.job(id)).toMatchObject(expected);
  expect(await rest.take("docs")).toMatchObject(expected);
  expect((await server.rpc.worker.getServerInfo({})).features).toEqual(expect.arrayContaining(["flow", "time_limit"]));
});

test("a misspelled field inside a flow is rejected, also in long requests and in the JSON of Connect", async () => {
  const flows = {
    grop: { grop: "a" },
    "limits[0].kye": { limits: [{ name: "a", kye: "b" }] },
    "sequence.mod": inSequence({ mod: "cancel" }).flow,
  };
  for (const [field, flow] of Object.entries(flows))
    for (const path of ["enqueue/batch", "/corvo.v1.WorkerService/EnqueueBatch"])
      for (const plainJobs of [0, 9000]) {
        const jobs = [
          ...Array(plainJobs).fill({ queue: "misspelled", priority: "normal" }),
          { queue: "misspelled", flow },
        ];
        const { status, text } = await rest.post(path, { jobs }, { "content-type": "application/json" });
        expect([status, text]).toEqual([400, expect.stringContaining(`jobs[${plainJobs}].flow.${field}`)]);
      }
  const wrongMode = await rest.post("enqueue", { queue: "misspelled", ...inSequence({ mode: "debounce" }) });
  expect(wrongMode.status).toBe(400);
  expect(wrongMode.text).toContain("flow.sequence.mode must be one of: append, replace, collect, cancel");
  expect((await rest.get("queues")).text).not.toContain("misspelled");
});

test("chain steps, batch callbacks and scheduled runs get their flow and time limit", async () => {
  const options = { ...inSequence({ mode: "cancel" }), time_limit_ms: 9000 };
  await rest.add("first", { chain: { steps: [{ queue: "first" }, { queue: "step", options }] } });
  await rest.post("enqueue/batch", {
    jobs: [{ queue: "first" }],
    batch: { callback_queue: "callback", callback_options: options },
  });
  for (let i = 0; i < 2; i++) await rest.post(`ack/${(await rest.take("first")).job_id}`, {});
  const grpc = clients(server.url, "grpc");
  for (const queue of ["step", "callback"]) {
    const [job] = (await grpc.worker.fetchBatch({ queues: [queue] })).jobs;
    expect(job).toMatchObject({
      flow: { sequence: { key: "k", mode: SequenceMode.CANCEL } },
      timeLimitMs: 9000n,
      startNow: true,
    });
  }
  grpc.close();
  const job = { queue: "scheduled", payload: [1], ...inSequence({ mode: "collect", size: 5 }) };
  await rest.call("PUT", "schedules/s", { cron: "@every 1h", job });
  const [created, merged] = [await rest.post("schedules/s/run", {}), await rest.post("schedules/s/run", {})];
  expect([created.status, merged.status, merged.json]).toMatchObject([
    201,
    200,
    { job_id: created.json.job_id, merged: true },
  ]);
  expect(await rest.take("scheduled")).toMatchObject({ ...job, payload: [1, 1] });
});

test("a collected payload keeps the text of its items, and grows only up to 256 KiB", async () => {
  const collect = async (payload: string) => {
    const flow = { sequence: { key: "k", mode: SequenceMode.COLLECT, size: 100 } };
    return (await server.rpc.worker.enqueue({ queue: "collect", payloadJson: payload, delayMs: 1000n, flow })).status;
  };
  const head = '[ 12345678901234567890 , "]" ';
  const filler = `"${"x".repeat(256 * 1024 - head.length - 4)}"`;
  const statuses = [await collect(`${head}]`), await collect(`[${filler}]`), await collect("[1]")];
  expect(statuses).toEqual(["scheduled", "merged", "scheduled"]);
  expect((await server.rpc.worker.fetch({ queues: ["collect"] })).payloadJson).toBe(`${head},${filler}]`);
});

test("a request that is too large to collect more items gets a job that is due at once", async () => {
  const flow = { sequence: { key: "k", mode: SequenceMode.COLLECT, size: 100 } };
  const payloadJson = `["${"x".repeat(300_000)}"]`;
  const { status } = await server.rpc.worker.enqueue({ queue: "collect-large", payloadJson, delayMs: 1000n, flow });
  expect(status).toBe("pending");
});

test("an import keeps the order of each sequence, and neither merges nor cancels jobs", async () => {
  const [source, target] = [(await serve(withoutSearch)).rest, (await serve(withoutSearch)).rest];
  // The order of this sequence is neither that of the IDs nor that of the file.
  const moved = await source.add("elsewhere", { payload: 3, ...inSequence() });
  await source.add("ordered", { payload: 1, ...inSequence() });
  await source.add("ordered", { payload: 2, ...inSequence() });
  await source.post(`jobs/${moved}/move`, { queue: "ordered" });
  const modes = { replace: { max_delay_ms: 90_000 }, collect: { size: 9 }, cancel: {} };
  for (const [mode, more] of Object.entries(modes)) {
    const flow = inSequence({ mode, ...more });
    await source.add(mode, { payload: [1], ...flow });
    const second = await source.add("elsewhere", { payload: [2], delay_ms: 60_000, time_limit_ms: 7000, ...flow });
    await source.post(`jobs/${second}/move`, { queue: mode });
  }
  const file = await source.get("admin/backup?format=json");
  expect(file.text).toContain(
    '"flow":{"sequence":{"key":"k","mode":"replace","max_delay_ms":90000}},"time_limit_ms":7000',
  );
  const imported = await target.post("admin/restore?state=pending,scheduled", file.text);
  expect(imported.json).toMatchObject({ restored_jobs: 9 });
  const payloads = [];
  for (const queue of ["ordered", "ordered", "ordered", ...Object.keys(modes)]) {
    const { job_id, payload } = await target.take(queue);
    payloads.push(payload);
    await target.post(`ack/${job_id}`, {});
  }
  expect(payloads).toEqual([1, 2, 3, [1], [1], [1]]);
  const { jobs } = (await target.get("admin/backup?format=json")).json;
  const waiting = Object.entries(modes).map(([mode, more]) => ({
    payload: [2],
    time_limit_ms: 7000,
    ...inSequence({ mode, ...more }),
  }));
  expect(jobs.filter((job: { state: string }) => job.state === "scheduled")).toMatchObject(waiting);
});

test("an import does not let a job overtake an earlier one of its sequence that it leaves out", async () => {
  const jobs = [
    { sequence_position: 3 },
    { sequence_position: 2, state: "held" },
    { sequence_position: 1 },
    { state: "completed" },
  ].map((job) => ({ queue: "gap", payload: job, ...inSequence(), ...job }));
  const { json } = await rest.post("admin/restore?state=pending", { jobs });
  expect(json.error).toContain("jobs[0] waits for an earlier job of its sequence");
  const skipping = await rest.post("admin/restore?state=pending&skip_workflows=true", { jobs });
  expect(skipping.json).toMatchObject({ restored_jobs: 1, skipped_jobs: 2, skipped_workflow_jobs: 1 });
  expect(skipping.json.warnings).toEqual([expect.stringMatching(/^jobs\[\d\]: skipped because it is not a plain job/)]);
  expect((await rest.take("gap")).payload).toEqual({ sequence_position: 1 });
});
