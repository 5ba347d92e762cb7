// Sends payloads of several megabytes to a server and back, with each SDK. A proof uses the largest payload that a server
// can allow, every protocol, and a cluster of three nodes. It checks that no such payload causes an election, so it needs a
// machine that is not overloaded.
import { afterAll, beforeAll, expect, test } from "vitest";
import { scaled } from "../../tools/scale.js";
import { Bed } from "./bed.js";
import type { Case, Step } from "./case.js";
import { adminKey } from "./dev-servers.js";
import { playCases, protocolNames, sdkNames } from "./suite.js";

/** Both sizes are above gRPC's usual limit of 4 MiB, and above what one log entry takes from several callers. */
const bytesMax = scaled(4_300_000, 16_000_000);
/** A string of exactly `bytesMax` bytes, with its quotes. */
const payload = `$long:${bytesMax - 2}`;

let bed: Bed;
beforeAll(async () => {
  bed = await Bed.start({ nodes: scaled(1, 3), shards: 1, flags: ["--max-payload-size", String(bytesMax)] });
});
afterAll(() => bed?.close());

function caseOf(name: string, steps: Omit<Step, "eventually">[]): Case {
  return { name, given: {}, row: 0, rows: 1, tags: [], steps: steps.map((step) => ({ ...step, eventually: false })) };
}

const tooLarge = {
  verb: "enqueue",
  args: { queue: "=q", payload: `$long:${bytesMax - 1}` },
  fails: { reason: "PAYLOAD_TOO_LARGE" },
};
const enqueue = { verb: "enqueue", args: { queue: "=q", payload }, as: "job" };

const withCalls = caseOf("a large payload is fetched", [
  enqueue,
  { verb: "fetch", args: { queues: ["=q"] }, gives: { jobs: [{ id: "$job.id", payload }] } },
  { verb: "ack", args: { id: "$job.id" } },
  ...scaled([], [{ verb: "job", args: { id: "$job.id" }, gives: { state: "completed", payload } }, tooLarge]),
]);

const withWorker = caseOf("a large payload reaches a handler", [
  enqueue,
  { verb: "work", args: { worker: "=w", handlers: [{ queue: "=q" }] } },
  { verb: "event", args: { event: "started", worker: "=w" }, as: "started", gives: { job: { payload } } },
  { verb: "finish", args: { run: "$started.run", outcome: { return: 1 } } },
  { verb: "finished", args: { id: "$job.id" }, gives: { state: "completed", payload } },
  ...scaled([], [tooLarge]),
]);

async function term(): Promise<unknown> {
  const { term } = (await (await bed.call("GET", "cluster/status")).json()) as { term: unknown };
  expect(term).toBeDefined();
  return term;
}

const protocols = scaled(["grpc h2", "rest http/1.1"], protocolNames());

// The time includes building the driver.
test.each([...sdkNames(), ...protocols])(
  "%s sends and receives a large payload",
  { timeout: 600_000 },
  async (driver) => {
    const before = await term();
    const { passed, wrong } = await playCases(bed, driver, [protocols.includes(driver) ? withCalls : withWorker]);
    expect(wrong.map(({ why }) => why.slice(0, 500))).toEqual([]);
    expect(passed).toBe(1);
    expect(await term()).toBe(before);
  },
);

test("large payloads that arrive together get a log entry each, so other callers wait for at most one", async () => {
  const leader = bed.isCluster ? `127.0.0.1:${(await bed.roles()).leader.port}` : bed.addresses(true)[0];
  const request = {
    method: "POST",
    headers: { "content-type": "application/json", "x-api-key": adminKey },
    body: JSON.stringify({ queue: "together", payloadJson: JSON.stringify("x".repeat(4_200_000)) }),
  };
  const url = `http://${leader}/corvo.v1.WorkerService/Enqueue`;
  const responses = await Promise.all([1, 2, 3].map(async () => (await fetch(url, request)).json()));
  expect(responses).toMatchObject(Array(3).fill({ logIndex: expect.any(String) }));
  expect(new Set(responses.map((response) => (response as { logIndex: string }).logIndex)).size).toBe(3);
});

test("a payload above the limit is rejected with the limit", async () => {
  const response = await bed.call("POST", "enqueue", { queue: "q", payload: "x".repeat(bytesMax - 1) });
  expect([response.status, await response.json()]).toMatchObject([
    413,
    { error: `payload too large: ${bytesMax + 1} bytes (max ${bytesMax})` },
  ]);
});
