// Large payloads, checkpoints, results and backtraces are stored in the archive's files. These tests read them back through
// each part of the API, after a restart, and after a file was damaged.
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { serveCodeq } from "./codeq-server.js";
import { damageArchive } from "./damage-archive.js";
import { serve, temporaryDirectory } from "./harness.js";
import { withoutSearch } from "./small-files.js";

/** Returns a JSON object whose text says whose it is, so that a mix-up of two values is noticed. */
const large = (name: string, size = 3000) => ({
  name,
  text: createHash("sha256")
    .update(name)
    .digest("hex")
    .repeat(size / 64),
});

test("every way of reading a job returns its large texts, before and after a restart", async () => {
  let server = await serve({ ...withoutSearch, "snapshot-threshold": "5" });
  const [payload, checkpoint, result, first] = ["payload", "checkpoint", "result", "first"].map((name) => large(name));
  const backtrace = large("backtrace").text;
  const id = await server.rest.add("q", { payload, checkpoint: first, agent: { max_iterations: 5 } });
  expect(await server.rest.take("q")).toMatchObject({ payload, checkpoint: first });
  await server.rest.post(`ack/${id}`, { agent_status: "continue", checkpoint, result });
  await server.rest.take("q");
  await server.rest.post(`fail/${id}`, { error: "boom", backtrace });
  const expectTexts = async (): Promise<void> => {
    const { rest } = server;
    const job = { payload, checkpoint, result, errors: [{ backtrace }] };
    expect((await rest.get(`jobs/${id}`)).json).toMatchObject(job);
    expect((await rest.post("jobs/bulk-get", { job_ids: [id] })).json.jobs).toMatchObject([job]);
    expect((await rest.get(`jobs/${id}/iterations`)).json.iterations).toMatchObject([{ checkpoint, result }]);
    expect((await rest.get("admin/backup?format=json")).json.jobs).toMatchObject([{ payload, checkpoint, result }]);
    const { job_id: copy } = (await rest.post(`jobs/${id}/replay`, { from: 1 })).json;
    expect((await rest.get(`jobs/${copy}`)).json).toMatchObject({ payload, checkpoint });
    await rest.delete(`jobs/${copy}`);
  };
  await expectTexts();
  await server.stop();
  server = await serve(withoutSearch, server.dir);
  await expectTexts();
  await server.rest.post(`jobs/${id}/cancel`);
  await server.rest.post(`jobs/${id}/move`, { queue: "other" });
  await expectTexts();
  await server.rest.post(`jobs/${id}/retry`);
  const fetch = { queues: ["other"], count: 5, requestId: "twice" };
  const texts = { payloadJson: JSON.stringify(payload), checkpointJson: JSON.stringify(checkpoint) };
  for (const _ of ["the fetch", "its retry"])
    expect((await server.rpc.worker.fetchBatch(fetch)).jobs).toMatchObject([texts]);
  await server.stop();
});

test("a codeQ client gets its large payload", async () => {
  const server = await serveCodeq();
  const payload = large("task");
  const created = await server.as("producer").post("tasks", { command: "big", payload });
  const claimed = await server.as("worker").post("tasks/claim", { commands: ["big"] });
  await server.as("worker").post(`tasks/${created.json.id}/result`, { status: "COMPLETED", result: { ok: true } });
  const finished = await server.as("producer").get(`tasks/${created.json.id}`);
  expect([created, claimed, finished].map(({ json }) => JSON.parse(json.payload))).toEqual(Array(3).fill(payload));
  await server.stop();
});

test("a backlog of several times --max-memory is accepted, survives a restart and drains in order", async () => {
  const flags = { ...withoutSearch, "max-memory": "12MiB" };
  const payloadOf = (n: number): string => JSON.stringify(large(`job ${n}`, 200_000));
  const first = await serve(flags);
  for (let n = 0; n < 200; n += 20) {
    const jobs = Array.from({ length: 20 }, (_, i) => ({ queue: "q", payloadJson: payloadOf(n + i) }));
    await first.rpc.worker.enqueueBatch({ jobs });
  }
  await first.stop();
  const { rpc, stop } = await serve(flags, first.dir);
  for (let n = 0; n < 200;) {
    const { jobs } = await rpc.worker.fetchBatch({ queues: ["q"], count: 100 });
    expect(jobs.length).toBeLessThan(25); // The size limit of a fetch counts the payloads.
    for (const { payloadJson } of jobs) expect(payloadJson === payloadOf(n++), `job ${n}`).toBe(true);
    await rpc.worker.ackBatch({ items: jobs.map(({ jobId }) => ({ jobId })) });
  }
  await stop();
});

test("a single node fails the job whose payload is damaged, and delivers the others", async () => {
  const server = await serve(withoutSearch, temporaryDirectory());
  const { rest, rpc } = server;
  const names = ["before", "damaged", "after", "also damaged"];
  const ids: string[] = [];
  for (const name of names) ids.push(await rest.add(name === "also damaged" ? "alone" : "q", { payload: large(name) }));
  await rest.get("admin/backup?format=archive"); // A backup makes the server write the archive's buffers.
  for (const name of ["damaged", "also damaged"]) damageArchive(server.dir, large(name).text);

  expect((await rest.get(`jobs/${ids[1]}`)).json.reason).toBe("UNAVAILABLE");
  await server.advance(1000); // The server reads the payloads again before it gives them up.
  await expect.poll(async () => (await rest.get(`jobs/${ids[1]}`)).json.reason).toBe("DATA_LOST");
  const unreadable = await rest.get(`jobs/${ids[1]}`);
  expect([unreadable.status, unreadable.json.error]).toEqual([
    500,
    expect.stringContaining(`The payload of job ${ids[1]} is damaged on disk, and there is no intact copy`),
  ]);
  await server.advance(60_000); // A job dies only when its payload has been unreadable for this long.
  const { jobs } = await rpc.worker.fetchBatch({ queues: ["q"], count: 10 });
  expect(jobs.map(({ payloadJson }) => JSON.parse(payloadJson))).toEqual([large("before"), large("after")]);
  expect((await rest.post("fetch", { queues: ["alone"] })).status).toBe(204);
  await server.idle();
  for (const id of [ids[1], ids[3]])
    expect((await rest.get(`jobs/${id}`)).json).toMatchObject({
      state: "dead",
      errors: [
        { error: expect.stringMatching(/disk is damaged, so its payload cannot be read.*no intact copy.*backup/) },
      ],
    });
  expect(server.lines).toContainEqual(expect.stringMatching(new RegExp(`^error a job was not sent.*${ids[1]}`)));
  expect((await rest.get("admin/backup?format=json")).json.jobs).toHaveLength(2);
  expect((await rest.delete(`jobs/${ids[1]}`)).status).toBe(200);
  await server.stop();
});
