// Serves backups, exports, imports, restores, purges and profiles over RPC. The work is done in `backup/`,
// `features/retention` and `monitoring/profiling`, which the plain HTTP routes use as well.

import type { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import { rejected } from "@corvo/transport";
import { principalOf } from "../../auth/principal.js";
import { backupArchive } from "../../backup/backup.js";
import { exportJobs } from "../../backup/export-jobs.js";
import { importJobs } from "../../backup/import-jobs.js";
import { IncomingBackup } from "../../backup/restore.js";
import { forgetKeys } from "../../features/retention/forget-keys.js";
import { purgeJobs } from "../../features/retention/purge.js";
import { captureProfile } from "../../monitoring/profiling/profile.js";
import { assertCaller } from "../../rpc/admin-caller.js";
import { noteChange } from "../../rpc/changes.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import type { AdminServiceDeps } from "./deps.js";

/**
 * The maximum size of a profile in an RPC response, in bytes. An RPC response is held in memory as a whole, so larger
 * profiles must be downloaded over plain HTTP.
 */
const profileBytesMax = 128 * 1024 * 1024;

export const adminService = (deps: AdminServiceDeps): Handlers<typeof AdminService> => ({
  async *backup(_request, context) {
    for await (const data of backupArchive(deps, callOf(context))) yield { data };
  },
  async *exportJobs({ namespace }, context) {
    for await (const data of exportJobs(deps, namespace, callOf(context))) yield { data };
  },
  async importJobs(request, context) {
    const call = callOf(context);
    const imported = await importJobs(deps, request.data, request, call, () => noteChange(call));
    return {
      ...imported,
      restoredJobs: BigInt(imported.restoredJobs),
      skippedJobs: BigInt(imported.skippedJobs),
      skippedWorkflowJobs: BigInt(imported.skippedWorkflowJobs),
    };
  },
  forgetKeys: (request, context) => forgetKeys(deps, callOf(context), request),
  purgeJobs: (request, context) => purgeJobs(deps, callOf(context), request),
  async captureProfile({ kind, seconds }, context) {
    const call = callOf(context);
    const parts: Uint8Array[] = [];
    let bytes = 0;
    let unwatch: (() => void) | undefined;
    const gone = (run: () => void): void => {
      call.onAbort(run);
      const who = principalOf(call);
      unwatch = who && deps.guard.watch(who, deps.guard.ruleOf(call), run);
    };
    try {
      for await (const part of captureProfile(kind, seconds, gone)) {
        assertCaller(deps, call, call.method);
        bytes += part.length;
        if (bytes > profileBytesMax)
          throw rejected(
            "TOO_LARGE",
            "The profile is too large for an RPC response. Download it with GET /api/v1/debug/profile.",
          );
        parts.push(Buffer.from(part));
      }
    } finally {
      unwatch?.();
    }
    return { data: Buffer.concat(parts) };
  },
  async restore(requests, context) {
    let incoming: IncomingBackup | undefined;
    let first = { clusterId: "", validateOnly: false };
    try {
      for await (const part of requests) {
        if (incoming === undefined) {
          first = { clusterId: part.clusterId, validateOnly: part.validateOnly };
          incoming = await IncomingBackup.begin(deps, callOf(context));
        }
        if (part.validateOnly && !first.validateOnly) throw tooLate("validate_only");
        if (part.clusterId !== "" && part.clusterId !== first.clusterId) throw tooLate("cluster_id");
        await incoming.write(part.data);
      }
      incoming ??= await IncomingBackup.begin(deps, callOf(context));
      const { clusterId, validateOnly } = first;
      const found = await incoming.finish({ cluster: clusterId || undefined, validateOnly });
      if (!validateOnly) await deps.restored();
      return {
        contentDigest: found.contentDigest,
        liveJobs: BigInt(found.liveJobs),
        finishedJobs: BigInt(found.finishedJobs),
        queues: BigInt(found.queues),
        clusterId: found.meta.clusterId,
        logIndex: BigInt(found.meta.index),
        warnings: found.warnings,
      };
    } finally {
      await incoming?.end();
    }
  },
});

const tooLate = (field: string): Error =>
  rejected("INVALID_VALUE", `${field} must be in the first message of the stream.`, { field });
