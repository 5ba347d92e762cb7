// Implements the `AgentService` methods that the engine cannot handle alone. Listing a finished job's iterations reads
// the archive on disk, and a change to a server-wide approval policy must be copied to every shard.

import type { IterationInfo } from "@corvo/engine";
import { AgentService, IterationSchema } from "@corvo/gen/corvo/v1/agent_pb.js";
import { toMessage } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { principalOf } from "../../auth/principal.js";
import { forbidden } from "../../auth/refusals.js";
import { commands } from "../../rpc/commands.js";
import { callerOf, readsOf } from "../../rpc/context.js";
import { jobNotFound, queryJob, withWarmValues } from "../../rpc/find-job.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import type { ServiceDeps } from "./deps.js";
import { inAllShards } from "./server-settings.js";

export const agentService = (deps: ServiceDeps): Handlers<typeof AgentService> => {
  const changes = commands(deps, AgentService);
  return {
    async listIterations({ jobId }, context) {
      const found = await withWarmValues(
        deps,
        () => iterationsOf(deps, callOf(context), jobId),
        (all) => all?.flatMap(({ values }) => values) ?? [],
      );
      if (!found) throw jobNotFound(jobId);
      return { iterations: found.map((one) => toMessage(IterationSchema, { ...one, jobId })) };
    },
    setApprovalPolicy: inAllShards(deps, changes.setApprovalPolicy),
    deleteApprovalPolicy(request, context) {
      const call = callOf(context);
      // A server-wide policy can put jobs of any namespace on hold, including namespaces that are created later. Only a
      // server admin may therefore delete it.
      const isShared = readsOf(deps, call)
        .policies()
        .some((one) => one.id === request.id && one.namespace === "");
      if (isShared && principalOf(call)?.ownsServerSettings === false)
        throw forbidden(
          "This policy applies to all namespaces, so only an admin of the default namespace can delete it.",
        );
      return inAllShards(deps, changes.deleteApprovalPolicy)(request, context);
    },
  };
};

function iterationsOf(deps: ServiceDeps, call: Call, jobId: string): Promise<IterationInfo[] | undefined> {
  return queryJob(deps, () => callerOf(call), jobId, {
    live: (engine, id) => engine.liveIterations(id),
    archived: (engine, bytes) => engine.archivedIterations(bytes),
  });
}
