import { request } from "node:http";
import { connect } from "node:net";
import { text as readText } from "node:stream/consumers";
import { connect as connectSdk } from "@corvo/sdk";
import { beforeEach, expect, test, vi } from "vitest";
import { awsClient, outcomeOf } from "./aws-client.js";
import { cleanUpFromHere, cleanUps } from "./clean-up.js";
import { clients, type Protocol } from "./harness.js";
import { member, type NodeState, pair } from "./members.js";
import { Rest } from "./rest.js";

let leader: NodeState;
let follower: NodeState;
beforeEach(async () => {
  const cleanUp = cleanUpFromHere();
  ({ leader, follower } = await pair());
  return cleanUp;
});

const leading = async (): Promise<NodeState> => {
  const made = await member();
  made.cluster.leads = true;
  made.cluster.leader = made;
  return made;
};
/** Resolves when so many fetches wait for a job. */
const whenWaiting = async (at: NodeState, count: number): Promise<void> => {
  const rest = new Rest(at.port);
  while (!(await rest.get("/api/v1/metrics")).text.includes(`\ncorvo_fetch_waiters ${count}\n`));
};

/** How the leader is lost while fetches wait there for a job. */
const losses: [string, (lost: NodeState) => unknown][] = [
  ["is killed", (lost) => lost.leave()],
  ["loses its leadership", (lost) => lost.stepDown()],
];
const protocols: Protocol[] = ["connect", "connect json", "grpc", "grpc-web"];

test.each(losses)("calls go on at the next leader when the first one %s", async (_, lose) => {
  const next = await leading();
  const calls = [
    ...[...protocols, ...protocols].map(async (protocol, i) => {
      const { worker } = clients(follower.clientUrl, protocol);
      return (await worker.fetch({ queues: ["mail"], requestId: i < protocols.length ? protocol : "" })).jobId;
    }),
    ...[{ request_id: "rest" }, {}, {}].map(async (more, i) => {
      const headers = i === 1 ? { "idempotency-key": "header" } : undefined;
      const { json } = await new Rest(follower.port).post("fetch", { queues: ["mail"], ...more }, headers);
      return json.job_id as string;
    }),
  ];
  await whenWaiting(leader, calls.length);
  follower.cluster.leader = undefined;
  await lose(leader);
  follower.cluster.leader = next;
  const made = await Promise.all(calls.map(() => new Rest(next.port).post("enqueue", { queue: "mail" })));
  expect((await Promise.all(calls)).sort()).toEqual(made.map(({ json }) => json.job_id).sort());
});

test("a client of Amazon SQS gets errors that it retries when the leader is lost", async () => {
  const sqs = awsClient(follower.clientUrl);
  const { QueueUrl } = await sqs.createQueue({ QueueName: "mail" });
  const receiving = outcomeOf(sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 20 }));
  await whenWaiting(leader, 1);
  follower.cluster.leader = undefined;
  follower.cluster.patienceMs = 10;
  await leader.leave();
  expect(await receiving).toBe("500 InternalFailure");
  expect(await outcomeOf(sqs.listQueues({}))).toBe("503 ServiceUnavailable");
});

test("a node that does not lead any more sends a call back, and the next leader gets it", async () => {
  const next = await leading();
  leader.stepDown();
  const attempts = vi.spyOn(follower.cluster, "whenLeader");
  const made = new Rest(follower.port).post("enqueue", { queue: "mail" });
  await expect.poll(() => attempts.mock.calls.length).toBeGreaterThan(2);
  follower.cluster.leader = next;
  expect((await made).status).toBe(201);
  expect((await new Rest(next.port).get(`jobs/${(await made).json.job_id}`)).json.queue).toBe("mail");
});

test("without a leader, reads are answered here and marked, and writes are refused", async () => {
  follower.cluster.leader = undefined;
  follower.cluster.patienceMs = 20;
  const rest = new Rest(follower.port);
  const read = await rest.get("queues");
  expect([read.status, read.headers["corvo-stale"]]).toEqual([200, "true"]);
  const write = await rest.post("enqueue", { queue: "mail" });
  expect([write.status, write.json.code, write.json.reason]).toEqual([503, "LEADER_UNAVAILABLE", "NOT_LEADER"]);
  for (const protocol of protocols)
    await expect(clients(follower.clientUrl, protocol).worker.enqueue({ queue: "mail" })).rejects.toThrow(
      "unavailable",
    );
  expect((await rest.get("cluster/status")).headers["corvo-stale"]).toBeUndefined();
  follower.cluster.isRecent = false;
  expect((await rest.get("queues")).status).toBe(503);
  expect((await rest.get("metrics")).text).toContain('corvo_forwarded_calls_total{outcome="unavailable"} 6\n');
});

test("an SDK gets no stale read: it goes on to a server that has a leader", async () => {
  const next = await leading();
  await new Rest(next.port).add("only.there");
  follower.cluster.leader = undefined;
  follower.cluster.patienceMs = 20;
  const client = connectSdk({ url: [follower.clientUrl, next.clientUrl] });
  cleanUps.push(() => client.close());
  expect((await client.queues()).map(({ name }) => name)).toEqual(["only.there"]);
});

test("without a leader, an old state refuses no key, and operators can sign in", async () => {
  const { follower } = await pair({ "admin-password": "the right one" });
  follower.cluster.leader = undefined;
  follower.cluster.patienceMs = 20;
  const rest = new Rest(follower.port);
  const write = await rest.post("enqueue", { queue: "mail" }, { "x-api-key": "made a moment ago" });
  expect([write.status, write.json.code]).toEqual([503, "LEADER_UNAVAILABLE"]);
  const signIn = await rest.post("auth/session", { key: "a wrong one" });
  expect([signIn.status, signIn.headers["corvo-stale"]]).toEqual([401, "true"]);
});

test("a leader without a lease lets calls wait, also those that need no command, until it knows who leads", async () => {
  const next = await leading();
  const id = await new Rest(next.port).add("mail");
  const lease = vi.spyOn(leader.cluster, "leadsUntilMs", "get").mockReturnValue(0);
  const calls = [leader, follower].map(({ port }) => new Rest(port).post(`jobs/${id}/cancel`, { validate_only: true }));
  await Promise.race([Promise.all(calls), expect.poll(() => lease.mock.calls.length).toBeGreaterThan(20)]);
  leader.stepDown();
  leader.cluster.leader = follower.cluster.leader = next;
  expect((await Promise.all(calls)).map(({ status }) => status)).toEqual([200, 200]);
});

test("an export that may be stale says so if no majority confirms that its node has caught up", async () => {
  const mark = async () => {
    const { status, headers } = await new Rest(follower.port)
      .with({ "x-corvo-allow-stale": "1" })
      .get("admin/backup?format=json");
    return [status, headers["corvo-stale"]];
  };
  expect(await mark()).toEqual([200, undefined]);
  follower.cluster.isConfirmed = false;
  expect(await mark()).toEqual([200, "true"]);
});

test("a leader that was cut off does not answer reads as if it were current", async () => {
  const rest = new Rest(leader.port);
  expect((await rest.get("queues")).headers["corvo-stale"]).toBeUndefined();
  expect(leader.cluster.confirmations).toBe(1);
  leader.cluster.isConfirmed = false;
  expect((await rest.get("queues")).headers["corvo-stale"]).toBe("true");
  expect((await rest.post("jobs/search", {})).headers["corvo-stale"]).toBe("true");
  leader.cluster.leader = follower;
  leader.cluster.leads = false;
  follower.cluster.leads = true;
  expect((await rest.get("queues")).headers["corvo-stale"]).toBeUndefined();
});

/** Requests from another address of this machine. */
const from = (localAddress: string, port: number, headers: Record<string, string>): Promise<number> =>
  new Promise((resolve, reject) => {
    const sent = request({ port, host: "127.0.0.1", localAddress, path: "/api/v1/queues", headers });
    sent.on("response", (answer) => answer.resume() && resolve(answer.statusCode ?? 0)).on("error", reject);
    sent.end();
  });

test("the leader sees the address of the client, and nobody else can name one", async () => {
  const guarded = await pair({ "admin-password": "the right one" });
  const guess = (i: number) => ({ "x-api-key": `wrong ${i}`, "corvo-client": "127.0.0.1" });
  for (let i = 0; i < 25; i++) await from("127.0.0.9", guarded.follower.port, guess(i));
  for (let i = 0; i < 25; i++) await from("127.0.0.8", guarded.leader.port, guess(i));
  const blocked = guarded.leader.lines.filter((line) => line.startsWith("blocked an address"));
  expect(blocked.map((line) => /127\.0\.0\.\d/.exec(line)?.[0])).toEqual(["127.0.0.9", "127.0.0.8"]);
  const right = { "x-api-key": "the right one" };
  expect(await from("127.0.0.9", guarded.follower.port, right)).toBe(429);
  expect(await from("127.0.0.1", guarded.follower.port, right)).toBe(200);
});

test("a follower answers like the leader what HTTP/1 allows and HTTP/2 does not", async () => {
  const statusAt = async ({ port }: NodeState, headers: string): Promise<string> => {
    const socket = connect(port, "127.0.0.1");
    socket.write(`GET /api/v1/queues HTTP/1.0\r\n${headers}\r\n`);
    return (await readText(socket)).split(" ")[1];
  };
  const many = Array.from({ length: 125 }, (_, i) => `x${i}: 1\r\n`).join("");
  for (const headers of ["", "Host:\r\n", "Host: a b\r\n", `Host: localhost\r\n${many}`])
    expect(await statusAt(follower, headers), headers).toBe(await statusAt(leader, headers));
});
