// Tests how a replica collects commands into entries and replies to them, with a real engine and a fake Raft core.

import { create, type DescMessage, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { timestampMs } from "@bufbuild/protobuf/wkt";
import {
  AckBatchRequestSchema,
  AckBatchResponseSchema,
  AckOutcome,
  EnqueueRequestSchema,
  FetchBatchRequestSchema,
  FetchBatchResponseSchema,
  HeartbeatRequestSchema,
  HeartbeatResponseSchema,
  LifecycleStreamRequestSchema,
  LifecycleStreamResponseSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { isRefusal, type Refusal, requestHash, Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import type { FakeClock } from "../test/fake-clock.js";
import { node } from "../test/fake-node.js";
import type { Command } from "./commands.js";

const pause = (client: string) => ({
  verb: Verb.PAUSE_QUEUE,
  flags: 0,
  namespace: "",
  principal: "",
  requestHash: undefined,
  client,
  body: new Uint8Array(),
});

test("a LEADERSHIP command that the core drops is proposed again until it is applied", () => {
  const { clock, core, lead, replica } = node();
  core.drops = 3;
  lead();
  for (let i = 0; i < 3; i++) {
    clock.endTurn();
    expect(replica.serving).toBe(false);
    clock.advance(20);
  }
  clock.endTurn();
  expect(replica.serving).toBe(true);
  expect(core.proposals).toBe(4);
});

test("only a large command at the start of a turn is proposed before the turn ends", async () => {
  const { clock, core, lead, replica } = node();
  lead();
  clock.endTurn();
  const before = core.proposals;
  const enqueue = async (payloadBytes: number): Promise<number> => {
    const job = create(EnqueueRequestSchema, { queue: "mail", payloadJson: "1".repeat(payloadBytes) });
    void replica.call({ ...pause("a"), verb: Verb.ENQUEUE, body: toBinary(EnqueueRequestSchema, job) });
    await Promise.resolve();
    return core.proposals - before;
  };
  expect([await enqueue(40_000), await enqueue(40_000)]).toEqual([1, 1]);
  clock.endTurn();
  expect(await enqueue(200)).toBe(2);
  clock.endTurn();
  expect(replica.pending).toBe(0);
});

test("a node that does not lead any more does not propose it again, and one that leads anew does so once", () => {
  const { clock, core, lead, replica } = node();
  core.drops = 1;
  lead();
  clock.endTurn();
  replica.roleChanged(false);
  lead();
  clock.endTurn();
  clock.advance(100);
  clock.endTurn();
  expect(core.proposals).toBe(2);
});

test("when the core drops an entry, those who wait for a place in the next one get it", () => {
  const { clock, core, lead, replica } = node();
  lead();
  clock.endTurn();
  core.drops = 1;
  const responses: (Uint8Array | Refusal)[] = [];
  const reply = {
    respond: (bytes: Uint8Array) => void responses.push(bytes),
    reject: (refusal: Refusal) => void responses.push(refusal),
  };
  // There is another client, so this one has only its share of an entry, 256 commands. The others wait.
  for (const client of ["b", ...Array.from({ length: 300 }, () => "a")]) replica.submit(pause(client), reply);
  clock.endTurn();
  expect(responses).toHaveLength(301);
  expect(responses.filter((response) => isRefusal(response) && response.reason === "NOT_LEADER")).toHaveLength(257);
  expect(replica.pending).toBe(0);
});

test("a repeated fetch that waits beside its first copy gets the job that the first one is granted", () => {
  const { clock, lead, replica } = node();
  lead();
  clock.endTurn();
  const responses: Record<string, string[] | string> = {};
  const fetch = (name: string, requestId: string): void => {
    const request = create(FetchBatchRequestSchema, { queues: ["q"], workerId: "w", count: 1, requestId });
    const body = toBinary(FetchBatchRequestSchema, request);
    const hash = requestHash(FetchBatchRequestSchema, body);
    const said = (what: string[] | string): void => {
      responses[name] = what;
    };
    const reply = {
      respond: (bytes: Uint8Array) => said(fromBinary(FetchBatchResponseSchema, bytes).jobs.map(({ jobId }) => jobId)),
      reject: ({ reason }: Refusal) => said(reason),
      none: () => said("none"),
    };
    replica.fetch({ ...pause("a"), verb: Verb.FETCH_BATCH, requestHash: hash, body }, ["q"], 20_000, reply, () => {});
  };
  fetch("first", "id-1"); // The connection of this fetch has broken.
  fetch("other", "id-2");
  fetch("repeated", "id-1");

  const body = toBinary(EnqueueRequestSchema, create(EnqueueRequestSchema, { queue: "q", payloadJson: "{}" }));
  void replica.call({ ...pause("b"), verb: Verb.ENQUEUE, body });
  clock.endTurn();
  expect(responses).toEqual({ first: [expect.stringMatching(/^job_/)], repeated: responses.first });
  expect(replica.waiters.size).toBe(1);
});

test("an entry that is proposed while another one is applied has no hash of a half-applied state", () => {
  const { clock, lead, replica } = node({ entryCommandsMax: 1, stateHashEntries: 0 });
  lead();
  clock.endTurn();
  const command = { ...pause("a"), verb: Verb.ENQUEUE };
  command.body = toBinary(EnqueueRequestSchema, create(EnqueueRequestSchema, { queue: "q" }));
  let responses = 0;
  const count = { respond: () => void responses++, reject: () => {} };
  // The second command does not fit into the entry of the first, which is proposed at once.
  const sendTwo = (): void => {
    for (let i = 0; i < 2; i++) replica.submit(command, count);
  };
  replica.submit(command, { ...count, respond: sendTwo });
  clock.endTurn();
  expect(responses).toBe(2);
});

/** Creates a leader with 140 active jobs of 250 KB in a namespace, which is too much work for two commands. */
function withLargeJobs() {
  const { clock, core, lead, replica } = node();
  lead();
  clock.endTurn();
  const ask = <S extends DescMessage>(
    verb: Verb,
    schema: S,
    init: MessageInitShape<S>,
    more?: Partial<Command>,
  ): Uint8Array | Refusal => {
    const body = toBinary(schema, create(schema, init));
    const said: (Uint8Array | Refusal)[] = [];
    replica.submit(
      { ...pause("a"), verb, namespace: "n", requestHash: requestHash(schema, body), body, ...more },
      { respond: (bytes) => void said.push(bytes.slice()), reject: (refusal) => void said.push(refusal) },
    );
    clock.endTurn();
    expect(said).toHaveLength(1);
    return said[0];
  };
  const read = <S extends DescMessage>(schema: S, response: Uint8Array | Refusal) => {
    if (isRefusal(response)) throw new Error(response.message);
    return fromBinary(schema, response);
  };
  const enqueues = Array(140).fill({ queue: "q", payloadJson: "{}" });
  ask(Verb.LIFECYCLE, LifecycleStreamRequestSchema, { enqueues });
  const fetched = ask(Verb.FETCH_BATCH, FetchBatchRequestSchema, { queues: ["q"], count: 140 });
  const ids = read(FetchBatchResponseSchema, fetched).jobs.map(({ jobId }) => jobId);
  // Progress stays in memory, so each change copies it. It is also part of the job's output, so an ack counts it twice.
  const progressJson = JSON.stringify("x".repeat(250_000));
  for (const id of ids) ask(Verb.HEARTBEAT, HeartbeatRequestSchema, { jobs: { [id]: { progressJson } } });
  core.proposals = 0;
  return { ask, clock, core, ids, read, replica };
}

test("acks of large jobs take several entries and get one answer, also if they are repeated after a part", () => {
  const { ask, core, ids, read, replica } = withLargeJobs();
  const request = { items: [...ids, ids[0]].map((jobId) => ({ jobId })), requestId: "id" };
  replica.onApplied = () => {
    core.drops = 1;
    replica.onApplied = undefined;
  };
  expect(ask(Verb.ACK_BATCH, AckBatchRequestSchema, request)).toMatchObject({ reason: "OUTCOME_UNKNOWN" });
  for (let i = 0; i < 2; i++) {
    core.proposals = 0;
    expect(read(AckBatchResponseSchema, ask(Verb.ACK_BATCH, AckBatchRequestSchema, request))).toMatchObject({
      acked: 140,
      outcomes: [...Array(140).fill(AckOutcome.ACKED), AckOutcome.NOT_ACTIVE],
    });
    expect(core.proposals).toBe(5);
  }
});

test("a frame with acks of large jobs fetches and enqueues once, and reports its first error", () => {
  const { ask, core, ids, read } = withLargeJobs();
  const enqueues = [{ queue: "q", payloadJson: "{}" }];
  ask(Verb.LIFECYCLE, LifecycleStreamRequestSchema, { enqueues: [...enqueues, ...enqueues] });
  const acks = [{ jobId: ids[0], agentStatus: "never" }, ...ids.map((jobId) => ({ jobId })), {}];
  const frame = { requestId: 7n, retryId: "id", queues: ["q"], fetchCount: 1, acks, enqueues };
  core.proposals = 0;
  const response = read(LifecycleStreamResponseSchema, ask(Verb.LIFECYCLE, LifecycleStreamRequestSchema, frame));
  expect(core.proposals).toBe(5);
  expect(response).toMatchObject({
    requestId: 7n,
    acked: 140,
    error: `ack: Invalid value "never" for "agent_status": use "continue", "hold" or "done".`,
    outcomes: [AckOutcome.REFUSED, ...Array(140).fill(AckOutcome.ACKED), AckOutcome.REFUSED],
    jobs: [{}],
    enqueuedJobIds: [expect.any(String)],
  });
  expect(read(LifecycleStreamResponseSchema, ask(Verb.LIFECYCLE, LifecycleStreamRequestSchema, frame))).toEqual(
    response,
  );
  const left = ask(Verb.FETCH_BATCH, FetchBatchRequestSchema, { queues: ["q"], count: 9 });
  expect(read(FetchBatchResponseSchema, left).jobs).toHaveLength(2);
});

test("a heartbeat that changes large jobs takes several entries, and reports the earliest end of a lease", () => {
  const { ask, core, ids, read } = withLargeJobs();
  const jobs = Object.fromEntries(ids.map((id, i) => [id, { checkpointJson: "{}", leaseDuration: i === 70 ? 9 : 99 }]));
  const response = read(HeartbeatResponseSchema, ask(Verb.HEARTBEAT, HeartbeatRequestSchema, { jobs }));
  expect(core.proposals).toBe(3);
  expect(ids.map((id) => response.jobs[id].status)).toEqual(Array(140).fill("ok"));
  expect(timestampMs(response.leaseExpiresAt!)).toBe(timestampMs(response.jobs[ids[0]].leaseExpiresAt!) - 90_000);
});

/** Creates a leader whose queue has jobs for 12 fetches of 3.5 MB. `said` records the responses in order. */
function withCostlyFetches() {
  const { clock, core, engine, lead, replica } = node();
  lead();
  clock.endTurn();
  const job = create(EnqueueRequestSchema, { queue: "q", payloadJson: JSON.stringify("x".repeat(250_000)) });
  const enqueue = { ...pause("a"), verb: Verb.ENQUEUE, body: toBinary(EnqueueRequestSchema, job) };
  for (let i = 0; i < 168; i++) void replica.call(enqueue);
  clock.endTurn();
  const said: string[] = [];
  const fetch = (client: string): void => {
    const body = toBinary(FetchBatchRequestSchema, create(FetchBatchRequestSchema, { queues: ["q"], count: 99 }));
    replica.submit(
      { ...pause(client), verb: Verb.FETCH_BATCH, body },
      { respond: (_, jobs) => void said.push(`${client} ${jobs}`), reject: ({ reason }) => void said.push(reason) },
    );
  };
  return { clock, core, engine, fetch, replica, said };
}

test("large commands get entries of about 4 MiB", () => {
  const { core } = withCostlyFetches();
  expect(Math.max(...core.log.map(({ data }) => data.length))).toBeLessThan(4 * 1024 * 1024 + 260_000);
});

test("an entry does a limited amount of work, also on other members, and clients take turns with what it leaves out", () => {
  const { clock, core, engine, fetch, replica, said } = withCostlyFetches();
  const entries: string[][] = [];
  replica.onApplied = () => void entries.push(said.splice(0));
  for (const client of [..."aaaaaaaaaaaaab"]) fetch(client);
  clock.endTurn();
  expect(entries).toEqual([Array(10).fill("a 14"), ["a 14", "b 14", "a 0", "a 0"]]);
  expect(replica.pending).toBe(0);

  const follower = node().engine;
  for (const { data, index, term } of core.log) follower.apply(data, index, term);
  expect(follower.stateHash).toEqual(engine.stateHash);
});

test("commands that an entry leaves out are refused as not executed if this node does not lead any more", () => {
  const { clock, fetch, replica, said } = withCostlyFetches();
  for (let i = 0; i < 11; i++) fetch("a");
  clock.soon(() => replica.roleChanged(false)); // This runs after the entry was proposed.
  clock.endTurn();
  expect(said).toEqual([...Array(10).fill("a 14"), "NOT_LEADER"]);
  expect(replica.pending).toBe(0);
});

/** Creates a leader with a job that is leased for 12 s. `hold` runs before the replica has finished that entry. */
function withLease(hold = (_: FakeClock): void => {}) {
  const { clock, engine, lead, replica } = node();
  lead();
  clock.endTurn();
  const submit = <S extends DescMessage>(verb: Verb, schema: S, request: MessageInitShape<S>): void =>
    void replica.call({ ...pause("a"), verb, body: toBinary(schema, create(schema, request)) });
  submit(Verb.ENQUEUE, EnqueueRequestSchema, { queue: "q" });
  clock.endTurn();
  submit(Verb.FETCH_BATCH, FetchBatchRequestSchema, { queues: ["q"], workerId: "w", count: 1, leaseDuration: 12 });
  replica.onApplied = () => {
    replica.onApplied = undefined;
    hold(clock);
  };
  clock.endTurn();
  const isLeasedAfter = (seconds: number): boolean => {
    for (let second = 0; second < seconds; second++) {
      clock.advance(1000);
      clock.endTurn();
    }
    return engine.leasing;
  };
  return { replica, isLeasedAfter };
}

test("the time in which an entry is not committed does not count for leases", () => {
  const { isLeasedAfter } = withLease((clock) => clock.advance(18_000));
  expect([isLeasedAfter(11), isLeasedAfter(2)]).toEqual([true, false]);
});

test("the time in which callers cannot reach the leader does not count for leases", () => {
  const { replica, isLeasedAfter } = withLease();
  replica.pauses.isReachable = () => false;
  expect(isLeasedAfter(30)).toBe(true);
  replica.pauses.isReachable = () => true;
  expect([isLeasedAfter(11), isLeasedAfter(2)]).toEqual([true, false]);
});

test("the checkpoints of a namespace stop growing when it uses twice as much of the disk as is free", async () => {
  const { clock, lead, replica } = node({ freeDisk: () => ({ bytes: 10_000 }) });
  lead();
  clock.endTurn();
  const send = <S extends DescMessage>(namespace: string, verb: Verb, schema: S, request: MessageInitShape<S>) => {
    const response = replica.call({ ...pause("a"), namespace, verb, body: toBinary(schema, create(schema, request)) });
    clock.endTurn();
    return response;
  };
  /** Starts a job, and saves checkpoints of these sizes. */
  const save = async (namespace: string, sizes: number[]): Promise<string[]> => {
    await send(namespace, Verb.ENQUEUE, EnqueueRequestSchema, { queue: "q" });
    const fetched = await send(namespace, Verb.FETCH_BATCH, FetchBatchRequestSchema, { queues: ["q"], count: 1 });
    const [{ jobId }] = fromBinary(FetchBatchResponseSchema, fetched as Uint8Array).jobs;
    const outcomes: string[] = [];
    for (const size of sizes) {
      const jobs = { [jobId]: { checkpointJson: "1".repeat(size) } };
      const response = await send(namespace, Verb.HEARTBEAT, HeartbeatRequestSchema, { jobs });
      outcomes.push(isRefusal(response) ? response.reason : "ok");
    }
    return outcomes;
  };
  expect(await save("acme", [15_000, 25_000, 25_001, 25_000])).toEqual(["ok", "ok", "DISK_FULL", "ok"]);
  expect(await save("acme", [1023, 1024])).toEqual(["ok", "DISK_FULL"]);
  expect(await save("beta", [5000])).toEqual(["ok"]);
});
