import { create, type DescMessage, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { GetJobRequestSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import {
  EnqueueRequestSchema,
  FetchRequestSchema,
  HeartbeatRequestSchema,
  LifecycleStreamRequestSchema,
  SubscribeRequestSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import type { Rng } from "../../packages/simulator/src/random.js";
import { envelope } from "../../packages/transport/test/frames.js";

/**
 * A valid request before it is modified. It stores no job, because the server's memory must stay the same. A random
 * modification can occasionally turn it into a request that does.
 */
export interface Request {
  verb: string;
  path: string;
  headers: [name: string, value: string][];
  body: Buffer;
}

const message = <Desc extends DescMessage>(schema: Desc, value: MessageInitShape<Desc>): Uint8Array =>
  toBinary(schema, create(schema, value));

const rpcs: [method: string, body: Uint8Array, json: string][] = [
  [
    "corvo.v1.WorkerService/Enqueue",
    message(EnqueueRequestSchema, { queue: "fuzz", validateOnly: true }),
    '{"queue":"fuzz","validateOnly":true}',
  ],
  [
    "corvo.v1.WorkerService/Fetch",
    message(FetchRequestSchema, { queues: ["fuzz"], leaseDuration: 1 }),
    '{"queues":["fuzz"],"leaseDuration":1}',
  ],
  ["corvo.v1.WorkerService/Heartbeat", message(HeartbeatRequestSchema, {}), "{}"],
  ["corvo.v1.WorkerService/GetServerInfo", new Uint8Array(0), "{}"],
  [
    "corvo.v1.WorkerService/StreamLifecycle",
    message(LifecycleStreamRequestSchema, { requestId: 1n, queues: ["fuzz"], workerId: "fuzz", fetchCount: 1 }),
    '{"requestId":"1"}',
  ],
  ["corvo.v1.WorkerService/Subscribe", message(SubscribeRequestSchema, {}), "{}"],
  ["corvo.v1.JobService/GetJob", message(GetJobRequestSchema, { jobId: "job_01" }), '{"jobId":"job_01"}'],
  ["corvo.v1.WorkerService/NoSuchMethod", new Uint8Array(3), "{}"],
  ["grpc.health.v1.Health/Watch", new Uint8Array(0), "{}"],
];
const types: [type: string, enveloped: boolean, json: boolean][] = [
  ["application/proto", false, false],
  ["application/json", false, true],
  ["application/grpc", true, false],
  ["application/grpc-web+proto", true, false],
  ["application/connect+proto", true, false],
  ["application/connect+json", true, true],
  ["text/plain", false, true],
];
const rest: [verb: string, path: string, body?: string][] = [
  ["GET", "/healthz"],
  ["GET", "/api/v1/metrics"],
  ["GET", "/api/v1/queues"],
  ["GET", "/api/v1/events"],
  ["GET", "/api/v1/admin/backup"],
  ["GET", "/docs"],
  ["GET", "/api/v1/jobs/job_01?x=%ff"],
  ["POST", "/api/v1/enqueue?validate_only=true", '{"queue":"fuzz","payload":{"a":[1,2,3]}}'],
  ["POST", "/api/v1/fetch", '{"queues":["fuzz"],"timeout":1}'],
  ["POST", "/api/v1/search", "{}"],
  ["POST", "/api/v1/admin/restore?validate_only=true", '{"jobs":[{"queue":"fuzz"}]}'],
  ["POST", "/api/v1/no/such/path", "x".repeat(1000)],
  ["DELETE", "/api/v1/queues/no-such-queue"],
];
const otherVerbs = ["GET", "HEAD", "OPTIONS", "TRACE", "CONNECT", "PUT", "PATCH", "BREW"];

export function request(rng: Rng, key: string): Request {
  const one = rng.oneIn(2) ? rpc(rng) : restRequest(rng);
  if (rng.oneIn(8)) one.verb = rng.pick(otherVerbs);
  if (rng.oneIn(12))
    one.path = rng.pick(["*", "", "http://127.0.0.1/healthz", `/${"a".repeat(rng.below(5000))}`, "//", "/\u00ff"]);
  // A modified API key would block its client, so each has another address.
  one.headers.push(["x-forwarded-for", `10.${rng.below(256)}.${rng.below(256)}.${rng.below(256)}`]);
  if (!rng.oneIn(4)) one.headers.push(["authorization", `Bearer ${key}`]);
  if (rng.oneIn(6)) one.headers.push(["expect", "100-continue"]);
  if (rng.oneIn(10)) one.headers.push(["connect-timeout-ms", String(rng.below(20))]);
  if (rng.oneIn(10)) one.headers.push(["grpc-timeout", `${rng.below(20)}m`]);
  if (rng.oneIn(10))
    one.headers.push([
      rng.pick(["content-encoding", "grpc-encoding", "connect-content-encoding"]),
      rng.pick(["gzip", "br", "identity"]),
    ]);
  if (rng.oneIn(12)) for (let i = rng.below(200); i > 0; i--) one.headers.push([`x-${i}`, "y".repeat(rng.below(400))]);
  // A long body arrives in many pieces and reaches the limits of flow control.
  if (one.body.length > 0 && rng.oneIn(10)) one.body = Buffer.concat([one.body, Buffer.alloc(rng.below(300_000), " ")]);
  return one;
}

function rpc(rng: Rng): Request {
  const [method, binary, text] = rng.pick(rpcs);
  const [type, enveloped, json] = rng.pick(types);
  const content = json ? Buffer.from(text) : Buffer.from(binary);
  const headers: Request["headers"] = [["content-type", type]];
  if (type === "application/grpc") headers.push(["te", "trailers"]);
  return { verb: "POST", path: `/${method}`, headers, body: enveloped ? envelope(content) : content };
}

function restRequest(rng: Rng): Request {
  const [verb, path, body = ""] = rng.pick(rest);
  return { verb, path, headers: body === "" ? [] : [["content-type", "application/json"]], body: Buffer.from(body) };
}
