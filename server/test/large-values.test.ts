// The one size limit for payloads, results, checkpoints and signals, and the parts of the server that pass such values on.
import { expect, test } from "vitest";
import { serve, type TestServer, temporaryDirectory } from "./harness.js";

const withoutSearch = { "read-view": "false" };
const text = (bytes: number): string => "x".repeat(bytes - 2);

/** Sends a value of this size as each kind, and returns the kinds that the server has accepted. */
async function acceptedKinds({ rest }: TestServer, bytes: number): Promise<string[]> {
  const value = text(bytes);
  const queue = `q${bytes}`;
  await rest.add(queue);
  const { job_id, fence } = await rest.take(queue);
  const responses = {
    payload: await rest.post("enqueue", { queue: "other", payload: value }),
    signal: await rest.post("signals", { job_id, name: "go", value }),
    checkpoint: await rest.post("heartbeat", { jobs: { [job_id]: { fence, checkpoint: { v: value.slice(6) } } } }),
    result: await rest.post(`ack/${job_id}`, { fence, result: value }),
  };
  return Object.entries(responses).flatMap(([kind, { status }]) => (status < 300 ? kind : []));
}

const all = ["payload", "signal", "checkpoint", "result"];

test.each([
  { flags: {}, limit: 4_000_000 },
  { flags: { "max-payload-size": "1000" }, limit: 1000 },
])("every kind of value can have $limit bytes with the flags $flags", async ({ flags, limit }) => {
  const server = await serve({ ...withoutSearch, ...flags });
  expect(await acceptedKinds(server, limit)).toEqual(all);
  expect(await acceptedKinds(server, limit + 1)).toEqual([]);
});

test.each([
  { flags: {}, accepted: [] },
  { flags: { "max-payload-size": "1MB" }, accepted: ["payload", "signal"] },
])("engine level 1 accepts only what its own nodes would with the flags $flags", async ({ flags, accepted }) => {
  const levels = { max: 1, neededBy: () => 1, waitMs: 0 };
  const server = await serve({ ...withoutSearch, ...flags }, temporaryDirectory(), { levels });
  expect(await acceptedKinds(server, 262_144)).toEqual(all);
  expect(await acceptedKinds(server, 262_145)).toEqual(accepted);
});

test("a chain passes a large result on, and an export of that job can be imported", async () => {
  const [source, target] = await Promise.all([serve(withoutSearch), serve(withoutSearch)]);
  const large = text(4_000_000);
  await source.rest.add("first", { chain: { steps: [{ queue: "first" }, { queue: "second" }] } });
  const first = await source.rest.take("first");
  await source.rest.post(`ack/${first.job_id}`, { fence: first.fence, result: large });
  const { job_id, fence } = await source.rest.take("second");
  await source.rpc.worker.release({ jobId: job_id, fence: BigInt(fence), checkpointJson: `"${large}"` });
  const { json: exported } = await source.rest.get("admin/backup?format=json");
  expect((await target.rest.post("admin/restore", exported)).status).toBe(200);
  const { payload, checkpoint } = await target.rest.take("second");
  expect([payload.previous_result === large, checkpoint === large]).toEqual([true, true]);
});
