// Regularly deletes the artifact files of tasks that no longer exist.

import { repeat } from "@corvo/protocol";
import { callerFrom } from "../rpc/context.js";
import { findJobOf } from "../rpc/find-job.js";
import type { Closable } from "../util/closers.js";
import type { CodeqDeps } from "./deps.js";
import { jobIdOf } from "./ids.js";

/**
 * Starts periodically deleting the artifact files of jobs that no longer exist, whether they expired or were deleted by
 * a user. A node does this only for the shards that it leads.
 */
export function startArtifactSweeps(ofShards: readonly CodeqDeps[]): Closable {
  const [{ artifactSpace, namespaces, options, log, clock }] = ofShards;
  const stop = new AbortController();
  const mayExist = async (taskId: string, namespace: string): Promise<boolean> => {
    const deps = ofShards[namespaces.shardOf(namespace) ?? 0];
    if (!deps.replica.serving) return true;
    return findJobOf(deps, () => callerFrom(undefined), jobIdOf(taskId)).then(
      (job) => job !== undefined || !deps.replica.serving,
      // If the job's record cannot be read, assume that the job exists and keep its artifact files.
      () => true,
    );
  };
  let running: Promise<void> | undefined;
  const stopRepeating = repeat(clock, options.retentionIntervalMs, () => {
    if (!ofShards.some(({ replica }) => replica.serving)) return;
    running ??= artifactSpace
      .sweep(mayExist, stop.signal)
      .catch((cause: unknown) => log.warn("cannot delete old artifacts", { error: (cause as Error).message }))
      .finally(() => (running = undefined));
  });
  return {
    async close() {
      stopRepeating();
      stop.abort();
      await running;
    },
  };
}
