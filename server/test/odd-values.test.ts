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

test("a filter with the tag __proto__ is refused, not taken without that condition", async () => {
  const { rest, url } = server;
  const queue = "tagged";
  const id = await rest.add(queue, {});
  const filter = { queue, tags: JSON.parse('{"__proto__": "x"}') };
  const long = { ...filter, state: ["pending", ...Array(7).fill("x".repeat(10_000))] };
  for (const [path, body, field] of [
    ["jobs/search", filter, "tags"],
    ["jobs/bulk", { action: "delete", filter }, "filter.tags"],
    ["jobs/bulk", { action: "delete", filter: long }, "filter.tags"],
  ] as const) {
    const { status, json } = await rest.post(path, body);
    expect([status, json.field]).toEqual([400, field]);
  }
  const refusal = "filter.tags cannot have the key __proto__";
  const transport = createConnectTransport({ baseUrl: url, httpVersion: "1.1", useBinaryFormat: true });
  await expect(createClient(BulkService, transport).bulk({ action: "delete", filter })).rejects.toThrow(refusal);
  const inJson = await fetch(`${url}/corvo.v1.BulkService/Bulk`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ action: "delete", filter }),
  });
  expect(await inJson.json()).toMatchObject({ code: "invalid_argument", message: refusal });
  expect((await rest.job(id)).state).toBe("pending");
  expect((await rest.post("jobs/search", { queue, tags: { kind: "__proto__" } })).json.jobs).toEqual([]);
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
