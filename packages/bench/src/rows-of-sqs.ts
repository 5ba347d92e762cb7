// Measures what the endpoint for Amazon SQS clients costs, against the same batches over the REST API.
import { createHmac, hash } from "node:crypto";
import type { ServerProcess } from "./server-process.js";
import { median, payload, type Result, type RowPlan, round, type TestBed } from "./test-bed.js";
import { requestHead, UnaryConnection } from "./unary-client.js";

const connections = 16;
const rounds = 5;
const warmUpRounds = 2;
const ten = Array.from({ length: 10 }, (_, i) => `m${i}`);

/** Sends ten jobs, receives up to ten and deletes those. Returns how many it has deleted. */
type Cycle = (connection: UnaryConnection) => Promise<number>;

export function sqsRow(bed: TestBed): RowPlan<string> {
  return {
    name: "SQS, send, receive and delete in batches of ten, jobs a second against REST",
    unit: "x",
    more: true,
    must: 0.7,
    run: (home) => bed.served(home, [], (server) => againstRest(server, bed.ms)),
  };
}

async function againstRest({ url }: ServerProcess, ms: number): Promise<Result> {
  const { hostname, port, host } = new URL(url);
  // The requests that create the keys would take a connection off the server's fast path for good.
  const [setUp, ...all] = Array.from({ length: connections + 1 }, () => new UnaryConnection(hostname, Number(port)));

  async function jobsPerSecond(cycle: Cycle): Promise<number> {
    const startMs = performance.now();
    let jobs = 0;
    const repeat = async (connection: UnaryConnection): Promise<void> => {
      do {
        const deleted = await cycle(connection);
        jobs += deleted;
      } while (performance.now() < startMs + ms);
    };
    await Promise.all(all.map(repeat));
    return (jobs * 1000) / (performance.now() - startMs);
  }

  try {
    const key = await restCall<{ api_key: string; key_hash: string }>(setUp, host, "", "auth/keys", {
      name: "bench",
      role: "admin",
    });
    const path = `auth/keys/${key.key_hash}/sqs-credentials`;
    const ofSqs = await sqsCycle(setUp, host, await restCall<Credentials>(setUp, host, key.api_key, path, {}));
    const ofRest = restCycle(host, key.api_key);
    const turns: { rest: number; sqs: number }[] = [];
    while (turns.length < warmUpRounds + rounds)
      turns.push({ rest: await jobsPerSecond(ofRest), sqs: await jobsPerSecond(ofSqs) });
    const measured = turns.slice(warmUpRounds);
    const rate = (side: "rest" | "sqs"): number => Math.round(median(measured.map((turn) => turn[side])));
    const note = `${rate("sqs")} against ${rate("rest")} jobs/s, on ${connections} connections`;
    return { value: round(median(measured.map(({ rest, sqs }) => sqs / rest))), errors: 0, note };
  } finally {
    for (const connection of [setUp, ...all]) connection.close();
  }
}

async function post<T>(connection: UnaryConnection, head: Buffer, body: Buffer): Promise<T> {
  const response = await connection.request(head, body);
  if (response.status >= 400) throw new Error(`${response.status} ${response.body}`);
  return JSON.parse(response.body.toString() || "{}");
}

function restCall<T>(connection: UnaryConnection, host: string, key: string, path: string, input: object): Promise<T> {
  const head = requestHead(host, `/api/v1/${path}`, "application/json", { "x-api-key": key });
  return post(connection, head, Buffer.from(JSON.stringify(input)));
}

function restCycle(host: string, key: string): Cycle {
  const batch = { jobs: ten.map(() => ({ queue: "rest", payload: JSON.parse(payload) })) };
  const fetch = { queues: ["rest"], worker_id: "bench", count: 10 };
  return async (connection) => {
    const call = <T>(path: string, input: object) => restCall<T>(connection, host, key, path, input);
    await call("enqueue/batch", batch);
    const { jobs } = await call<{ jobs: { job_id: string; fence: number }[] }>("fetch/batch", fetch);
    const acks = jobs.map(({ job_id, fence }) => ({ job_id, fence }));
    return (await call<{ acked: number }>("ack/batch", { acks })).acked;
  };
}

async function sqsCycle(first: UnaryConnection, host: string, credentials: Credentials): Promise<Cycle> {
  const sign = signer(host, credentials);
  const call = <T>(connection: UnaryConnection, action: string, input: object): Promise<T> => {
    const body = Buffer.from(JSON.stringify(input));
    return post(connection, requestHead(host, "/", "application/x-amz-json-1.0", sign(action, body)), body);
  };
  const { QueueUrl } = await call<{ QueueUrl: string }>(first, "CreateQueue", { QueueName: "sqs" });
  const batch = { QueueUrl, Entries: ten.map((Id) => ({ Id, MessageBody: payload })) };
  const receive = { QueueUrl, MaxNumberOfMessages: 10, WaitTimeSeconds: 20 };
  return async (connection) => {
    await call(connection, "SendMessageBatch", batch);
    const { Messages } = await call<{ Messages: { ReceiptHandle: string }[] }>(connection, "ReceiveMessage", receive);
    const Entries = Messages.map(({ ReceiptHandle }, i) => ({ Id: ten[i], ReceiptHandle }));
    return (await call<{ Successful: object[] }>(connection, "DeleteMessageBatch", { QueueUrl, Entries })).Successful
      .length;
  };
}

interface Credentials {
  access_key_id: string;
  secret_access_key: string;
}

/** Returns the function that makes a request's headers under Signature Version 4. AWS's library would cost the client more. */
function signer(host: string, credentials: Credentials): (action: string, body: Buffer) => Record<string, string> {
  const hmac = (key: string | Buffer, text: string): Buffer => createHmac("sha256", key).update(text).digest();
  const signedHeaders = "host;x-amz-date;x-amz-target";
  const keys = new Map<string, string | Buffer>();
  return (action, body) => {
    const date = new Date().toISOString().replace(/[-:]|\.\d+/g, "");
    const scope = `${date.slice(0, 8)}/us-east-1/sqs/aws4_request`;
    if (!keys.has(scope))
      keys.set(scope, scope.split("/").reduce<string | Buffer>(hmac, `AWS4${credentials.secret_access_key}`));
    const target = `AmazonSQS.${action}`;
    const headers = `host:${host}\nx-amz-date:${date}\nx-amz-target:${target}\n`;
    const request = `POST\n/\n\n${headers}\n${signedHeaders}\n${hash("sha256", body)}`;
    const signature = hmac(
      keys.get(scope)!,
      `AWS4-HMAC-SHA256\n${date}\n${scope}\n${hash("sha256", request)}`,
    ).toString("hex");
    const authorization = `AWS4-HMAC-SHA256 Credential=${credentials.access_key_id}/${scope}, SignedHeaders=${signedHeaders}, Signature=${signature}`;
    return { "x-amz-date": date, "x-amz-target": target, authorization };
  };
}
