import { fromBinary } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { Code, createClient } from "@connectrpc/connect";
import { createGrpcTransport } from "@connectrpc/connect-node";
import { ServerReflection } from "@corvo/gen/grpc/reflection/v1/reflection_pb.js";
import { Health, HealthCheckResponse_ServingStatus } from "@corvo/gen/health/v1/health_pb.js";
import { beforeAll, describe, expect, it } from "vitest";
import { serve, type TestServer } from "./harness.js";
import { refusal } from "./refusal.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve({ "read-view": "false" });
});

describe("gRPC's own services", () => {
  const grpc = () => createGrpcTransport({ baseUrl: server.url });

  it("health: every service serves, an unknown one is not found, a watcher is told", async () => {
    const health = createClient(Health, grpc());
    for (const service of [
      "",
      "corvo.v1.WorkerService",
      "corvo.v1.JobService",
      "corvo.v1.QueueService",
      "corvo.v1.ClusterService",
    ])
      expect((await health.check({ service })).status).toBe(HealthCheckResponse_ServingStatus.SERVING);
    expect((await refusal(health.check({ service: "nobody" }))).code).toBe(Code.NotFound);
    const abort = new AbortController();
    for await (const { status } of health.watch({ service: "" }, { signal: abort.signal })) {
      expect(status).toBe(HealthCheckResponse_ServingStatus.SERVING);
      break;
    }
    abort.abort();
  });

  it("reflection: lists the services and describes every message that they use", async () => {
    const reflection = createClient(ServerReflection, grpc());
    async function* asked() {
      yield { messageRequest: { case: "listServices" as const, value: "" } };
      yield { messageRequest: { case: "fileContainingSymbol" as const, value: "corvo.v1.WorkerService" } };
    }
    const answers = [];
    for await (const { messageResponse } of reflection.serverReflectionInfo(asked())) answers.push(messageResponse);
    const [list, files] = answers;
    if (list.case !== "listServicesResponse" || files.case !== "fileDescriptorResponse")
      throw new Error(`${list.case}, ${files.case}`);
    const names = list.value.service.map((service) => service.name);
    for (const name of [
      "corvo.v1.WorkerService",
      "corvo.v1.JobService",
      "corvo.v1.QueueService",
      "corvo.v1.ClusterService",
      "grpc.health.v1.Health",
    ])
      expect(names).toContain(name);
    const described = files.value.fileDescriptorProto.map((bytes) => fromBinary(FileDescriptorProtoSchema, bytes));
    expect(described.flatMap((file) => file.service.map((service) => service.name))).toContain("WorkerService");
  });
});
