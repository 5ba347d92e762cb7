import { create, toBinary } from "@bufbuild/protobuf";
import { ClusterService } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { expect, onTestFinished, test, vi } from "vitest";
import { serve } from "../../test/rest-server.js";
import { ProtoToJson } from "./encode.js";
import { createRestHandler } from "./handler.js";

const { listWorkers } = ClusterService.method;
const workers = Array.from({ length: 20_000 }, (_, i) => ({ id: `worker-${i}`, jobIds: Array(5).fill(`job-${i}`) }));
const response = toBinary(listWorkers.output, create(listWorkers.output, { workers }));

test.each([1, 2] as const)("a long HTTP/%i response becomes JSON without the main thread", async (version) => {
  const routes = [{ method: listWorkers, hot: false, handler: { kind: "unary" as const, handle: () => response } }];
  const server = await serve(createRestHandler({ routes }));
  const onMainThread = vi.spyOn(ProtoToJson.prototype, "write");
  onTestFinished(() => {
    onMainThread.mockRestore();
    return server.close();
  });
  const { status, text } = await server.ask(version, "GET", "/api/v1/workers");
  expect(status).toBe(200);
  expect(JSON.parse(text)).toHaveLength(workers.length);
  expect(onMainThread).not.toHaveBeenCalled();
});
