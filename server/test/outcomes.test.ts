// What the API says about how a job has ended: the kinds of its failures, the cause of its cancellation, and a result
// that could not be stored.
import { beforeAll, expect, test } from "vitest";
import { serve, type TestServer } from "./harness.js";
import type { Rest } from "./rest.js";
import { withoutSearch } from "./small-files.js";

let server: TestServer;
let rest: Rest;
beforeAll(async () => {
  server = await serve(withoutSearch);
  ({ rest } = server);
});

test("a handler cannot pass its error off as one of the server's", async () => {
  const id = await rest.add("kinds", { retry_backoff: "none", time_limit_ms: 90_000 });
  await rest.take("kinds");
  await server.advance(61_000);
  const [expired] = (await rest.job(id)).errors;
  await rest.post(`fail/${id}`, { error: expired.error, fence: (await rest.take("kinds")).fence });
  await server.advance(10);
  const { fence } = await rest.take("kinds");
  await rest.post("heartbeat", { jobs: { [id]: { fence, lease_duration: 600 } } });
  await server.advance(91_000);
  await rest.post(`fail/${id}`, { error: "aborted", fence });

  const kinds = ["lease_expired", "handler", "time_limit"];
  expect((await rest.job(id)).errors).toMatchObject(kinds.map((kind) => ({ kind })));
  const { groups } = (await rest.get("errors?queue=kinds")).json;
  expect(groups).toMatchObject(kinds.toReversed().map((kind) => ({ kind, failures: 1 })));
});

test("an error group shows its latest message", async () => {
  for (const error of ["no customer 17", "no customer 18"]) {
    const id = await rest.add("latest");
    await rest.post(`fail/${id}`, { error, final: true, fence: (await rest.take("latest")).fence });
  }
  const { groups } = (await rest.get("errors?queue=latest")).json;
  expect(groups).toMatchObject([{ failures: 2, sample: "no customer 18" }]);
});

test("a cancelled job says who has cancelled it, until it is retried", async () => {
  const flow = { sequence: { key: "k", mode: "cancel" } };
  const [replaced, byHandler] = [await rest.add("causes", { flow }), await rest.add("causes", { flow })];
  await rest.take("causes");
  await rest.post(`release/${byHandler}`, { cancel: true, reason: `replaced by ${replaced}` });
  const onRequest = await rest.add("causes");
  await rest.post(`jobs/${onRequest}/cancel`, {});
  const causeOf = async (id: string) => (await rest.job(id)).cancel_cause;
  expect(await Promise.all([replaced, byHandler, onRequest].map(causeOf))).toEqual(["replaced", "handler", "request"]);
  await rest.post(`jobs/${onRequest}/retry`, {});
  expect(await causeOf(onRequest)).toBeUndefined();
});

test("every kind of ack can say why its job has no result, and explain says that the work was done", async () => {
  const result_error = "the result is a Response";
  const acks = [
    (id: string) => rest.post(`ack/${id}`, { result_error }),
    (id: string) => rest.post("ack/batch", { acks: [{ job_id: id, result_error }] }),
    (jobId: string) => server.rpc.worker.commit({ jobId, resultError: result_error }),
  ];
  for (const ack of acks) {
    const id = await rest.add("results");
    await rest.take("results");
    await ack(id);
    const job = await rest.job(id);
    expect([job.state, job.result, job.result_error]).toEqual(["completed", undefined, result_error]);
    expect((await rest.get(`jobs/${id}/explain`)).json.summary).toMatch(/Its work was done.*is a Response/);
  }
});
