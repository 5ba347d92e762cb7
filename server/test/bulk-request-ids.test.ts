// A bulk action that runs while its caller waits takes effect once, however often its request arrives.
import { refuse, Verb } from "@corvo/protocol";
import { Replica } from "@corvo/replica";
import { expect, onTestFinished, test, vi } from "vitest";
import { serve } from "./harness.js";
import { withoutSearch } from "./small-files.js";

test("a repeated request leaves newer jobs alone, also after a restart", async () => {
  const first = await serve();
  await first.rest.add("q");
  await first.idle();
  const request = { action: "delete", filter: { queue: "q" }, expected_count: 1, request_id: "one" };
  const empty = { action: "delete", filter: { queue: "later" }, request_id: "none" };
  expect((await first.rest.post("jobs/bulk", request)).json.affected).toBe(1);
  await first.rest.post("jobs/bulk", empty);
  const newer = [await first.rest.add("q"), await first.rest.add("q"), await first.rest.add("later")];
  await first.stop();

  const { rest, idle } = await serve({}, first.dir);
  await idle();
  expect((await rest.post("jobs/bulk", request)).json).toMatchObject({ affected: 1 });
  expect((await rest.post("jobs/bulk", empty)).json).toMatchObject({ affected: 0 });
  expect((await rest.post("jobs/bulk", { ...empty, action: "cancel" })).json.code).toBe("REQUEST_ID_REUSED");
  for (const id of newer) expect(await rest.job(id)).toMatchObject({ state: "pending" });
});

test("retries of a request that has failed halfway finish it, and change no job twice", async () => {
  const { rest } = await serve(withoutSearch);
  const { job_ids } = (await rest.post("enqueue/batch", { jobs: Array(501).fill({ queue: "q", payload: 1 }) })).json;
  await rest.post("jobs/bulk", { action: "cancel", job_ids });
  const { submit } = Replica.prototype;
  let chunks = 0;
  const spy = vi.spyOn(Replica.prototype, "submit").mockImplementation(function (this: Replica, command, reply) {
    if (command.verb === Verb.BULK_CHUNK && ++chunks === 2) return reply.reject(refuse("UNAVAILABLE", "no leader"));
    submit.call(this, command, reply);
  });
  onTestFinished(() => spy.mockRestore());
  const retry = () =>
    rest.post("jobs/bulk", { action: "retry", job_ids: [...job_ids, "unknown"], request_id: "r".repeat(128) });
  expect((await retry()).status).toBe(503);
  const { job_id, fence } = await rest.take("q");
  await rest.post(`ack/${job_id}`, { fence });

  for (const { json } of await Promise.all([retry(), retry()]))
    expect([json.affected, json.skipped]).toEqual([501, { not_found: 1 }]);
  expect(await rest.job(job_id)).toMatchObject({ state: "completed" });
  expect(await rest.job(job_ids[500])).toMatchObject({ state: "pending" });
});
