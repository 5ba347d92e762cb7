import { readdirSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { create, type DescMethodUnary, type DescService, toJson } from "@bufbuild/protobuf";
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import { ConnectError, type Transport } from "@connectrpc/connect";
import {
  createConnectTransport,
  createGrpcTransport,
  createGrpcWebTransport,
  Http2SessionManager,
} from "@connectrpc/connect-node";
import { restBindings, restExtensions } from "@corvo/transport";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { scaled } from "../../tools/scale.js";
import { serve, type TestServer } from "./harness.js";

/**
 * Every unary method without side effects returns the log index that it has read, and waits for a requested index. The
 * methods come from the descriptors.
 */
const folder = fileURLToPath(new URL("../../gen/ts/src/corvo/v1", import.meta.url));
const methods: DescMethodUnary[] = [];
/** Methods that read nothing derived from the log. */
const stateless = new Set(["GetServerInfo", "CaptureProfile"]);
for (const file of readdirSync(folder).filter((name) => name.endsWith("_pb.ts"))) {
  const module = (await import(`@corvo/gen/corvo/v1/${file.replace(".ts", ".js")}`)) as Record<
    string,
    { kind?: string }
  >;
  for (const one of Object.values(module)) {
    if (one?.kind !== "service") continue;
    for (const method of (one as unknown as DescService).methods) {
      const reads =
        method.idempotency === MethodOptions_IdempotencyLevel.NO_SIDE_EFFECTS && method.methodKind === "unary";
      if (reads && !stateless.has(method.name)) methods.push(method as DescMethodUnary);
    }
  }
}
/** It needs no credential, so it does not wait. */
const anonymous = "GetIdentityProvider";
/** Without these fields, the request is rejected before anything is read. */
const needed: Record<string, object> = {
  FindJob: { idempotencyKey: "none" },
  BulkGetJobs: { jobIds: ["none"] },
  ListSteps: { jobId: "none" },
  PreviewRetry: { jobId: "none" },
  CreateJobToken: { jobId: "none" },
  GetQueue: { name: "seen" },
  CountQueues: { pattern: "seen*" },
  ListGroups: { name: "seen" },
  GetDemand: { queues: ["seen"] },
  GetLimit: { name: "none" },
  ListLimitKeys: { name: "none" },
  SearchFulltext: { q: "x" },
  CompareErrorGroup: { id: "none" },
  PreviewBulk: { action: "cancel", filter: { queue: "x" } },
};

let server: TestServer;
let sessions: Http2SessionManager;
const transports: Record<string, Transport> = {};
const names = scaled(["grpc", "rest"], ["connect", "connect json", "grpc", "grpc-web", "rest"]);
beforeAll(async () => {
  server = await serve();
  await server.rest.add("seen");
  sessions = new Http2SessionManager(server.url);
  const http2 = { baseUrl: server.url, httpVersion: "2", sessionManager: sessions } as const;
  transports.connect = createConnectTransport({ ...http2, useBinaryFormat: true });
  transports["connect json"] = createConnectTransport({ ...http2, useBinaryFormat: false });
  transports.grpc = createGrpcTransport(http2);
  transports["grpc-web"] = createGrpcWebTransport(http2);
});
afterAll(() => sessions.abort());

interface Said {
  /** Of the header. NaN: none. */
  index: number;
  /** Of the response's field. Undefined: the call failed, or REST omits it. */
  field?: number;
  reason: string;
}

async function ask(transport: string, method: DescMethodUnary, minIndex: number): Promise<Said | undefined> {
  const message = create(method.input, { ...needed[method.name], minIndex: BigInt(minIndex) } as never);
  if (transport === "rest")
    return overRest(method, toJson(method.input, message, { useProtoFieldName: true }) as Record<string, unknown>);
  try {
    const answer = await transports[transport].unary(method, undefined, undefined, {}, message as never);
    const field = Number((answer.message as unknown as { logIndex: bigint }).logIndex);
    return { index: Number(answer.header.get("corvo-log-index") ?? Number.NaN), field, reason: "" };
  } catch (thrown) {
    const error = ConnectError.from(thrown);
    return { index: Number(error.metadata.get("corvo-log-index") ?? Number.NaN), reason: error.rawMessage };
  }
}

async function overRest(method: DescMethodUnary, json: Record<string, unknown>): Promise<Said | undefined> {
  const binding = restBindings(method, restExtensions)[0];
  if (binding === undefined) return undefined;
  const path = binding.segments.map((part) => (typeof part === "string" ? part : (json.pattern ?? "none"))).join("/");
  const query = new URLSearchParams(binding.body === "none" ? (Object.entries(json) as [string, string][]) : []);
  const answer = await server.rest.call(binding.verb, `/${path}?${query}`, binding.body === "none" ? undefined : json);
  return {
    index: Number(answer.headers["corvo-log-index"] ?? Number.NaN),
    reason: answer.status < 400 ? "" : answer.json.error,
  };
}

const all = (transport: string, minIndex: number) =>
  Promise.all(
    methods.map(async (method) => ({ method: method.name, said: await ask(transport, method, minIndex) })),
  ).then((rows) => rows.filter((row): row is { method: string; said: Said } => row.said !== undefined));
const applied = async () => Number((await server.rest.get("cluster/status")).json.applied_index);

it("there are reads to walk, and their messages have the fields", () => {
  expect(methods.length).toBeGreaterThan(40);
  const without = methods.filter(
    ({ input, output }) =>
      input.field.minIndex?.number !== 191 ||
      output.fields.find(({ number }) => number === 192)?.localName !== "logIndex",
  );
  expect(without.map(({ name }) => name)).toEqual([]);
});

describe.each(names)("over %s", (transport) => {
  it("answers and refusals say the index that they have seen", async () => {
    const before = await applied();
    const rows = await all(transport, 0);
    const after = await applied();
    const wrong = rows.filter(
      ({ said }) =>
        !(said.index >= before && said.index <= after) || (said.field !== undefined && said.field !== said.index),
    );
    expect(wrong).toEqual([]);
    expect(rows.length).toBeGreaterThan(35);
    expect(rows.some(({ said }) => said.reason !== "")).toBe(true); // of an object that does not exist
  });

  it("a read waits for the index that it is asked for, and has seen it", async () => {
    const wanted = (await applied()) + 1;
    let over = false;
    const asked = all(transport, wanted).finally(() => {
      over = true;
    });
    await all(transport, 0); // arrive after them and are answered before them
    expect(over).toBe(false);
    await server.rest.add("seen");
    const early = (await asked).filter(({ said }) => !(said.index >= wanted));
    expect(early.filter(({ method }) => method !== anonymous)).toEqual([]);
  });

  it("an index that does not come is BEHIND", async () => {
    const rows = await all(transport, 1_000_000);
    expect(
      rows.filter(
        ({ said }) =>
          !/^This node has only applied the log up to index \d+, but the request needs index 1000000\. /.test(
            said.reason,
          ),
      ),
    ).toEqual([]);
  });
});

it.each([
  ["bulkGetJobs", '"job_ids" has 10001 entries', { jobIds: Array(10_001).fill("x") }],
  ["searchJobs", '"state" has 10001 entries', { state: Array(10_001).fill("x") }],
])("%s with a list that is too long is refused before it would wait", async (name, text, lists) => {
  const method = methods.find(({ localName }) => localName === name)!;
  const message = { ...lists, minIndex: 1_000_000n } as never;
  await expect(transports.connect.unary(method, undefined, undefined, {}, message)).rejects.toThrow(text);
});

it("REST says it of writes and refusals too, and to nobody who may not call", async () => {
  const { rest } = server;
  const before = await applied();
  const added = await rest.post("enqueue", { queue: "seen" });
  const index = Number(added.headers["corvo-log-index"]);
  expect(index).toBeGreaterThan(before);
  expect(
    Number((await rest.get(`jobs/${added.json.job_id}?min_index=${index}`)).headers["corvo-log-index"]),
  ).toBeGreaterThanOrEqual(index);
  expect(Number((await rest.post("ack/none")).headers["corvo-log-index"])).toBeGreaterThanOrEqual(index);
  const closed = await serve({ "read-view": "false", "admin-password": "secret" });
  expect((await closed.rest.get("queues")).headers["corvo-log-index"]).toBeUndefined();
  expect((await closed.rest.get("queues", { "x-api-key": "secret" })).headers["corvo-log-index"]).toMatch(/^\d+$/);
});

it("a page of another origin may read it when its origin is listed", async () => {
  const listed = await serve({ "read-view": "false", "cors-origins": "https://example.com" });
  const answer = await listed.rest.get("queues", { origin: "https://example.com" });
  expect(answer.headers["access-control-expose-headers"]).toContain("Corvo-Log-Index");
  expect((await listed.rest.get("queues")).headers["access-control-expose-headers"]).toBeUndefined();
});

it("several jobs at once are at most 16 MiB", async () => {
  const { rest, rpc } = server;
  const payloadJson = JSON.stringify("x".repeat(250_000));
  const ids: string[] = [];
  for (let i = 0; i < 70; i++) ids.push((await rpc.worker.enqueue({ queue: "large", payloadJson })).jobId);
  const some = await rest.post("jobs/bulk-get", { job_ids: ids.slice(0, 60) });
  expect(some.json.jobs.map(({ id }: { id: string }) => id)).toEqual(ids.slice(0, 60));
  const all = await rest.post("jobs/bulk-get", { job_ids: ids });
  expect(all.status).toBe(400);
  expect(all.json).toMatchObject({ field: "job_ids", error: expect.stringContaining("16 MiB") });
  await rest.delete("queues/large");
});
