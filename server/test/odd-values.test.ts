import { createClient } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-node";
import { BulkService } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import { beforeAll, expect, test } from "vitest";
import { serve, type TestServer } from "./harness.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve();
});

test.each(["constructor", "__proto__"])("%s is an unknown state and an unknown order like any other", async (word) => {
  const { rest } = server;
  const ids = [await rest.add(word, {}), await rest.add(word, {})];
  const found = async (more: Record<string, unknown>): Promise<string[]> => {
    const answer = await rest.post("jobs/search", { queue: word, order: "asc", ...more });
    expect(answer.status, answer.text).toBe(200);
    return answer.json.jobs.map((job: { id: string }) => job.id);
  };
  expect(await found({})).toEqual(ids);
  expect(await found({ sort: word })).toEqual(ids);
  expect(await found({ state: [word] })).toEqual([]);
  expect(await found({ state: [word, "pending"] })).toEqual(ids);
});

test("an expiry after the year 9999 is shown as the end of that year", async () => {
  const { rest, url } = server;
  const jobId = await rest.add("parked", { scheduled_at: "9999-12-31T23:59:59Z", expire_after: "24h" });
  const end = "9999-12-31T23:59:59.999Z";
  const transport = createConnectTransport({ baseUrl: url, httpVersion: "1.1", useBinaryFormat: false });
  const { job } = await createClient(JobService, transport).getJob({ jobId });
  expect(job?.expireAt?.seconds).toBe(253_402_300_799n);
  expect((await rest.job(jobId)).expire_at).toBe(end);
  const { jobs } = (await rest.get("admin/backup?format=json")).json;
  expect(jobs).toContainEqual(expect.objectContaining({ id: jobId, expire_at: end }));
});

test("the tag __proto__ is a condition of a filter like any other", async () => {
  const { rest, url } = server;
  const queue = "tagged";
  const tags = JSON.parse('{"__proto__": "x"}');
  const filter = { queue, tags };
  const transport = createConnectTransport({ baseUrl: url, httpVersion: "1.1", useBinaryFormat: true });
  const body = { action: "delete", filter };
  const other = await rest.add(queue, {});
  for (const deleteTagged of [
    () => rest.post("jobs/bulk", body),
    () => rest.post("jobs/bulk", JSON.stringify(body).padEnd(70_000)), // A long body is read in steps.
    () =>
      rest.post("/corvo.v1.BulkService/Bulk", { ...body, expectedCount: 1 }, { "content-type": "application/json" }),
    () => createClient(BulkService, transport).bulk({ ...body, expectedCount: 1n }),
  ]) {
    const id = (await rest.post("enqueue", { queue, tags })).json.job_id;
    await server.idle();
    expect((await rest.post("jobs/search", filter)).json.jobs).toMatchObject([{ id }]);
    await deleteTagged();
    expect([(await rest.get(`jobs/${id}`)).status, (await rest.get(`jobs/${other}`)).status]).toEqual([404, 200]);
  }
});

test("a byte order mark at the start of a name stays: the queue is not taken for another one", async () => {
  const { rest } = server;
  const names = ["marked", "\ufeffmarked", "\ufeff"];
  const ids: string[] = [];
  for (const name of names) ids.push(await rest.add(name, {}));
  const listed = (await rest.get("queues")).json.map(({ name }: { name: string }) => name);
  expect(names.map((name) => listed.filter((one: string) => one === name).length)).toEqual([1, 1, 1]);
  const { jobs } = (await rest.get("admin/backup?format=json")).json;
  for (const [i, id] of ids.entries()) {
    expect(jobs).toContainEqual(expect.objectContaining({ id, queue: names[i] }));
    expect((await rest.job(id)).queue).toBe(names[i]);
  }
});
