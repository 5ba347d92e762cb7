// Tests which node serves each kind of request, and which forwarded requests may be retried.

import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import {
  EnqueueRequestSchema,
  type HeartbeatJobUpdateSchema,
  HeartbeatRequestSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { limits } from "@corvo/protocol";
import { createRestHandler, type Route } from "@corvo/transport";
import { expect, test } from "vitest";
import { accesses } from "../../test/all-methods.js";
import { ForwardRules } from "./forward-rules.js";

const routes = accesses.map(({ method }): Route => {
  return { method, hot: false, handler: { kind: "unary", handle: () => new Uint8Array() } };
});
const { table } = createRestHandler({ routes });
const rules = new ForwardRules(routes, table);
const rpc = (name: string) => `/corvo.v1.${name}`;

test("each node answers for itself, and the leader everything else", () => {
  const kinds = {
    own: ["GET /healthz", "GET /api/v1/metrics", "GET /api/v1/cluster/status", "GET /debug/pprof/heap", "GET /docs"],
    copy: ["GET /api/v1/admin/backup", `POST ${rpc("AdminService/Backup")}`, `POST ${rpc("AdminService/ExportJobs")}`],
    read: ["GET /api/v1/queues", "POST /api/v1/jobs/search", "GET /api/v1/events", "GET /api/v1/bulk/b1/progress"],
    write: ["POST /api/v1/enqueue", "POST /api/v1/fetch", "POST /api/v1/admin/restore", "POST /api/v1/cluster/join"],
  };
  for (const [kind, requests] of Object.entries(kinds))
    for (const request of requests) {
      const [verb, path] = request.split(" ");
      expect([request, rules.kindOf({ verb, path, header: {} })]).toEqual([request, kind]);
    }
  const stream = { verb: "POST", path: rpc("WorkerService/StreamLifecycle"), header: { ":path": "/" } };
  expect(rules.kindOf(stream)).toBe("own");
  expect(rules.kindOf({ ...stream, header: { ...stream.header, "x-corvo-proxy-stream": "1" } })).toBe("write");
});

test("a call may be repeated when it changes nothing, or has a request ID: its own or one of this node", () => {
  const message = toBinary(EnqueueRequestSchema, create(EnqueueRequestSchema, { queue: "q", requestId: "r" }));
  const without = toBinary(EnqueueRequestSchema, create(EnqueueRequestSchema, { queue: "q" }));
  const envelope = (flags: number, body: Uint8Array) =>
    Buffer.concat([Buffer.from([flags, 0, 0, 0, body.length]), body]);
  const enqueue = rpc("WorkerService/Enqueue");
  const heartbeat = rpc("WorkerService/Heartbeat");
  const beat = (update: MessageInitShape<typeof HeartbeatJobUpdateSchema>) =>
    toBinary(HeartbeatRequestSchema, create(HeartbeatRequestSchema, { jobs: { j: update } }));
  const proto = { "content-type": "application/proto" };
  const json = { "content-type": "application/json" };
  const grpc = { "content-type": "application/grpc" };
  type Case = [id: "own" | "added" | "none", path: string, header: Record<string, string>, body: Uint8Array | string];
  const cases: Case[] = [
    ["own", enqueue, proto, message],
    ["added", enqueue, proto, without],
    ["none", enqueue, { ...proto, "content-encoding": "gzip" }, without],
    ["own", enqueue, json, '{"queue":"q","requestId":"r"}'],
    ["added", enqueue, json, '{"queue":"q","payload":{"request_id":"r"}}'],
    ["added", enqueue, json, " { } "],
    ["none", enqueue, json, '{"queue":"q","request_id":""}'],
    ["none", enqueue, json, '"request_id"'],
    ["own", enqueue, grpc, envelope(0, message)],
    ["added", enqueue, grpc, envelope(0, without)],
    ["none", enqueue, grpc, envelope(1, without)],
    ["own", "/api/v1/enqueue", { "idempotency-key": "r" }, '{"queue":"q"}'],
    ["none", "/api/v1/enqueue", { "idempotency-key": "r" }, '{"queue":"q","request_id":""}'],
    ["added", "/api/v1/enqueue", {}, '{"queue":"q","payload":{"request_id":"r"}}'],
    ["none", "/api/v1/enqueue", {}, '{"queue":"q","request_id":""}'],
    ["added", "/api/v1/webhooks/q", {}, '{"request_id":"of the payload"}'],
    ["own", "/api/v1/jobs/search", {}, "{}"],
    // A heartbeat may extend a lease twice, but its usage must not be counted twice.
    ["own", heartbeat, proto, beat({})],
    ["none", heartbeat, proto, beat({ usage: { inputTokens: 1n } })],
    ["none", heartbeat, proto, "not a message"],
    ["own", "/api/v1/heartbeat", {}, '{"jobs":{"j":{"progress":{}}}}'],
    ["none", "/api/v1/heartbeat", {}, '{"jobs":{"j":{"usage":{"input_tokens":1}}}}'],
  ];
  for (const [id, path, header, text] of cases) {
    const given = Buffer.from(text);
    const { headers, body, mayRetry } = rules.retryable({ verb: "POST", path, header }, given);
    const isAdded = Object.keys(headers).length > 0 || !given.equals(body);
    expect([path, header, text, mayRetry() ? (isAdded ? "added" : "own") : "none"]).toEqual([path, header, text, id]);
  }
});

test("a message with more parts than a request may have is not read to its end, and not repeated", () => {
  const unknownFields = Buffer.alloc(3 * (limits.valuesMax + 1), Uint8Array.of(0xf8, 0x7f, 0));
  const group = Buffer.concat([Uint8Array.of(0xf3, 0x7f), unknownFields, Uint8Array.of(0xf4, 0x7f)]);
  for (const method of ["Enqueue", "Heartbeat"])
    for (const body of [unknownFields, group]) {
      const request = {
        verb: "POST",
        path: rpc(`WorkerService/${method}`),
        header: { "content-type": "application/proto" },
      };
      expect([method, rules.retryable(request, body).mayRetry()]).toEqual([method, false]);
    }
});
