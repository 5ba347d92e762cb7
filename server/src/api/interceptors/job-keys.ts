// The interceptor that lets a read request identify a job by its unique key or idempotency key, by replacing that key
// with the job's ID. Write requests are left unchanged, because the engine looks up the key when it applies the write.
import { getOption } from "@bufbuild/protobuf";
import type { Interceptor } from "@connectrpc/connect";
import { field as fieldRules } from "@corvo/gen/corvo/options/v1/options_pb.js";
import { findVerb, isJobKey } from "@corvo/protocol";
import type { RpcDeps } from "../../rpc/deps.js";
import { jobNotFound, needsJobId, resolveJobId } from "../../rpc/find-job.js";
import { callIn } from "../../util/call-context.js";

export const jobKeys =
  (deps: RpcDeps): Interceptor =>
  (next) =>
  (request) => {
    const message = request.message as { jobId?: string; cursor?: string };
    const { jobId = "", cursor } = message;
    const { method } = request;
    if (
      !isJobKey(jobId) ||
      findVerb(method) !== undefined ||
      !getOption(method.input.field.jobId, fieldRules).acceptsKey
    )
      return next(request);
    if (cursor) return Promise.reject(needsJobId('A request with a "cursor"'));
    return resolveJobId(deps, callIn(request.contextValues), jobId).then((id) => {
      if (id === "") throw jobNotFound(jobId);
      message.jobId = id;
      return next(request);
    });
  };
