import { once } from "node:events";
import { connect, createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { fromBinary } from "@bufbuild/protobuf";
import { AckBatchResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type Refusal, refuse, Verb } from "@corvo/protocol";
import { type Command, internalCommand, notLeader, outcomeUnknown, type Reply } from "@corvo/replica";
import { expect, onTestFinished, test } from "vitest";
import { runningClock } from "../../test/running-clock.js";
import { ToLeader } from "./to-leader.js";

const clock = runningClock();
const plain = internalCommand(Verb.ENQUEUE);
const withId = { ...plain, requestHash: new Uint8Array(16) };

/** This node leads first, and refuses for these reasons, one after the other. Then the shard has no leader. */
function leaving(refusals: Refusal[], whenLeader = async () => {}): ToLeader {
  const replica = {
    get serving() {
      return refusals.length > 0;
    },
    engine: { appliedIndex: 0 },
    execute: (_: Command, reply: Reply) => reply.refused(refusals.shift()!),
    check: async () => refusals.shift(),
  };
  return new ToLeader({ clock, http: { on: () => {} }, whenLeader } as never, replica, 2);
}

const reasonFrom = (router: ToLeader, command: Command): Promise<string> =>
  new Promise((resolve) =>
    router.submit(command, { answer: () => resolve("answered"), refused: ({ reason }) => resolve(reason) }),
  );

test("a command that a lost leader may have executed is never refused as if nobody had", async () => {
  expect(await reasonFrom(leaving([outcomeUnknown()]), withId)).toBe("OUTCOME_UNKNOWN");
  expect(await reasonFrom(leaving([outcomeUnknown()]), plain)).toBe("OUTCOME_UNKNOWN");
  expect(await reasonFrom(leaving([notLeader()]), withId)).toBe("NOT_LEADER");
});

test("a refusal of the second try does not say that the first one has taken no idempotency key", async () => {
  const router = leaving([outcomeUnknown(), refuse("QUEUE_FULL", "full")], async () => ({}) as never);
  expect(await reasonFrom(router, { ...withId, keyEpoch: 1 })).toBe("OUTCOME_UNKNOWN");
});

test("a check changes nothing, so it never ends with an unknown outcome", async () => {
  expect(await leaving([outcomeUnknown()]).dryRun(plain)).toMatchObject({ reason: "NOT_LEADER" });
});

test("a shard without a leader holds a limited number of commands", async () => {
  let giveUp = (): void => {};
  const noLeader = new Promise<void>((resolve) => {
    giveUp = resolve;
  });
  const router = leaving([], () => noLeader);
  const held = [reasonFrom(router, withId), reasonFrom(router, withId)];
  expect(await reasonFrom(router, withId)).toBe("OVERLOADED");
  giveUp();
  expect(await Promise.all(held)).toEqual(["NOT_LEADER", "NOT_LEADER"]);
  expect(await reasonFrom(router, withId)).toBe("NOT_LEADER");
});

test("a command is not repeated for a caller that has lost its access", async () => {
  const refusals = [outcomeUnknown(), notLeader()];
  const router = leaving(refusals, async () => ({}) as never);
  expect(await reasonFrom(router, { ...withId, mayGoOn: () => false })).toBe("OUTCOME_UNKNOWN");
  expect(refusals).toHaveLength(1);
});

/** The router of a node that does not lead. The leader handles one byte of a body at a time, and adds it to `executed`. */
async function following(executed: number[], clients: (string | undefined)[] = []): Promise<ToLeader> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  onTestFinished(async () => {
    session.close();
    await new Promise((resolve) => server.close(resolve));
  });
  const on = (path: string, serve: (stream: ServerHttp2Stream) => void) =>
    server.on("stream", (stream: ServerHttp2Stream, headers) => headers[":path"] === path && serve(stream));
  const execute = ({ body, takeRest, client }: Command, reply: Reply): void => {
    clients.push(client);
    executed.push(body[0]);
    if (body.length > 1) takeRest?.(body.subarray(1));
    reply.answer(Uint8Array.of(8, 1), 0); // one job is acknowledged
  };
  const engine = { appliedIndex: 0 };
  new ToLeader({ clock, http: { on } } as never, { serving: true, engine, execute } as never, 2);
  const http = { on: () => {}, request: (_: string, headers: object) => session.request({ ...headers }) };
  return new ToLeader({ clock, http, whenLeader: async () => ({}) } as never, { serving: false, engine } as never, 2);
}

const acks = { ...internalCommand(Verb.ACK_BATCH), body: Uint8Array.of(1, 2, 3) };

test("acks that take several steps on another node get one answer", async () => {
  const executed: number[] = [];
  const router = await following(executed);
  const answer = await new Promise<Uint8Array>((answer, refused) => router.submit(acks, { answer, refused }));
  expect(fromBinary(AckBatchResponseSchema, answer).acked).toBe(3);
  expect(executed).toEqual([1, 2, 3]);
});

test("they stop before the next step when their caller has lost its access", async () => {
  const executed: number[] = [];
  const router = await following(executed);
  expect(await reasonFrom(router, { ...acks, mayGoOn: () => executed.length < 2 })).toBe("OUTCOME_UNKNOWN");
  expect(executed).toEqual([1, 2]);
});

test("the leader counts a forwarded command of a caller without a key as a client's, but not a command of the node itself", async () => {
  const clients: (string | undefined)[] = [];
  const router = await following([], clients);
  for (const client of ["10.0.0.1", undefined])
    await new Promise((done) =>
      router.submit({ ...acks, body: Uint8Array.of(1), client }, { answer: done, refused: done }),
    );
  expect(clients).toEqual(["other nodes", undefined]);
});

test("a command that has waited for a leader is not sent for a caller that has lost its access", async () => {
  const router = leaving([], async () => ({}) as never);
  expect(await reasonFrom(router, { ...plain, mayGoOn: () => false })).toBe("UNAVAILABLE");
});

test.each([notLeader(), outcomeUnknown()])(
  "a change of a key does not go to the next leader: $reason",
  async (first) => {
    const refusals = [first, notLeader()];
    const router = leaving(refusals, async () => ({}) as never);
    expect(await reasonFrom(router, { ...withId, verb: Verb.SET_API_KEY })).toBe(first.reason);
    expect(refusals).toHaveLength(1);
  },
);
