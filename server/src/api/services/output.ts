// Implements `OutputService`, which stores and streams the output of running jobs. Browsers can also read that output
// as server-sent events, which `features/output/sse.ts` implements.

import { OutputService } from "@corvo/gen/corvo/v1/output_pb.js";
import { StepService } from "@corvo/gen/corvo/v1/step_pb.js";
import { timestamp } from "@corvo/protocol";
import { accessOf, rejected, restExtensions } from "@corvo/transport";
import { principalOf } from "../../auth/principal.js";
import { OutputReader } from "../../features/output/follow.js";
import { command } from "../../rpc/commands.js";
import { namespaceOfJobs } from "../../rpc/context.js";
import type { RpcDeps } from "../../rpc/deps.js";
import { findJob, jobNotFound } from "../../rpc/find-job.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";

const tokenMsDefault = 15 * 60_000;
/**
 * The maximum length of a job token, in characters. Tokens are sent in URLs and headers, and many proxies reject those
 * above 8 KiB.
 */
const tokenLengthMax = 7000;
const signalAccess = accessOf(StepService.method.signalJob, restExtensions);

export const outputService = (deps: RpcDeps): Handlers<typeof OutputService> => {
  const append = command(deps, OutputService.method.appendOutput);
  return {
    appendOutput(request, context) {
      // When the disk is nearly full, job output is rejected, because the remaining space is needed to acknowledge
      // running jobs.
      const error = deps.replica.rejectsNewWork(namespaceOfJobs(callOf(context)));
      if (error?.reason !== "DISK_FULL") return append(request, context);
      return { results: request.chunks.map(() => ({ error })) };
    },

    async *readOutput({ jobId, after, follow }, context) {
      const call = callOf(context);
      const caller = { principal: principalOf(call), peer: call.peer };
      const reader = new OutputReader(deps, caller, { jobId, after: Number(after), follow }, context.signal);
      call.addHeader("x-accel-buffering", "no"); // Otherwise nginx holds entries back until its buffer is full.
      const leave = deps.open.eventStreams.enter(call);
      try {
        for await (const entries of reader.batches()) yield { entries };
      } finally {
        leave();
      }
    },

    async createJobToken({ jobId, ttlMs, logs, questions, signals }, context) {
      const call = callOf(context);
      const who = principalOf(call)!;
      if (signals.length > 0 && !who.identity.may(signalAccess)) throw deps.guard.denyPart(call, signalAccess);
      if ((await findJob(deps, call, jobId)) === undefined) throw jobNotFound(jobId);
      deps.guard.checkUnchanged(call);
      const wanted = { jobId, logs, questions, signals, expiresAtMs: deps.nowMs() + (Number(ttlMs) || tokenMsDefault) };
      const { token, expiresAtMs } = deps.guard.jobTokens.create(who, wanted);
      if (token.length > tokenLengthMax)
        throw rejected("TOO_LARGE", "The token would be too long for a URL. Use fewer or shorter signal names.", {
          field: "signals",
        });
      return { token, expiresAt: timestamp(expiresAtMs) };
    },
  };
};
