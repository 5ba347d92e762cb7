// Idempotency keys outlast their jobs. When they fill the memory, an operator can give up the old ones.

import { expect, it } from "vitest";
import { serve } from "./harness.js";

it.each(["1", "2"])("releases the old keys of finished jobs, with %s shards", async (shards) => {
  const server = await serve({ "raft-shards": shards, "read-view": "false" });
  const { rest } = server;
  const add = async (queue: string, key: string): Promise<string> =>
    (await rest.post("enqueue", { queue, idempotency_key: key })).json.job_id;
  const complete = async (queue: string) => {
    const { json } = await rest.post("fetch", { queues: [queue], timeout: 1 });
    expect((await rest.post(`ack/${json.job_id}`, {})).status).toBe(200);
  };
  const [old, unfinished] = [await add("mail", "old"), await add("slow", "unfinished")];
  await complete("mail");
  await server.advance(2 * 3_600_000);
  const recent = await add("mail", "recent");
  await complete("mail");

  expect((await rest.post("admin/forget-keys", { older_than: "soon" })).json.field).toBe("older_than");
  expect((await rest.post("admin/forget-keys", { older_than: "1h", validate_only: true })).status).toBe(200);
  expect(await add("mail", "old")).toBe(old);

  expect((await rest.post("admin/forget-keys", { older_than: "1h" })).json).toEqual({ keys: 1 });
  expect([await add("mail", "recent"), await add("slow", "unfinished")]).toEqual([recent, unfinished]);
  expect(await add("mail", "old")).not.toBe(old);
  await complete("slow");
  expect(await add("slow", "unfinished")).not.toBe(unfinished);
  await server.stop();
});
