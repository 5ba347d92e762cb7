// Lists the steps of unfinished and finished jobs, previews retries, and sends signals. `WriteSteps` is in `../native`.
import { type PreviewRetryRequest, StepService } from "@corvo/gen/corvo/v1/step_pb.js";
import { isRefusal, refusalOf, retryViolation } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { commandWithData } from "../../rpc/commands.js";
import { callerOf } from "../../rpc/context.js";
import type { RpcDeps } from "../../rpc/deps.js";
import { jobNotFound, queryJob, withWarmValues } from "../../rpc/find-job.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import { toRpcError } from "../../util/messages.js";

/**
 * Returns which of a job's steps a retry would keep and which it would repeat. If the retry would be rejected, it
 * returns that error instead. Returns undefined if the job does not exist.
 */
export function previewRetry(
  deps: RpcDeps,
  call: Call,
  jobId: string,
  { asNew = false, fromStep = "" }: Partial<PreviewRetryRequest> = {},
) {
  return queryJob(deps, () => callerOf(call), jobId, {
    live: (engine, id) => engine.previewLiveRetry(id, { asNew, fromStep }),
    archived(engine, bytes) {
      const preview = engine.previewRetry(bytes, { asNew, fromStep });
      return (isRefusal(preview) ? undefined : engine.retryDeadlock(bytes)) ?? preview;
    },
  });
}

export function stepService(deps: RpcDeps): Handlers<typeof StepService> {
  return {
    signalJob: commandWithData(deps, StepService.method.signalJob, ({ valueJson }) => valueJson.length),

    async previewRetry(request, context) {
      const violation = retryViolation(request);
      if (violation !== undefined) throw toRpcError(refusalOf(violation));
      const preview = await previewRetry(deps, callOf(context), request.jobId, request);
      if (preview === undefined) throw jobNotFound(request.jobId);
      if (isRefusal(preview)) throw toRpcError(preview);
      return preview;
    },

    async listSteps({ jobId, cursor }, context) {
      const readPage = () =>
        queryJob(deps, () => callerOf(callOf(context)), jobId, {
          live: (engine, id) => engine.liveSteps(id, cursor),
          archived: (engine, bytes) => engine.archivedSteps(bytes, cursor),
        });
      const page = await withWarmValues(deps, readPage, (found) => found?.values ?? []);
      if (page === undefined) throw jobNotFound(jobId);
      // Each step and signal loads its data lazily, through getters. We copy them to load that data now, because a
      // later change to the job could erase it.
      return {
        ...page,
        steps: page.steps.map((one) => ({ ...one })),
        unreadSignals: page.unreadSignals.map((one) => ({ ...one })),
      };
    },
  };
}
