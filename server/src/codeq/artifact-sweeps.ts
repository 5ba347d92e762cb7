import { repeat } from "@corvo/protocol";
import type { Groups } from "../group.js";
import { callerFrom } from "../rpc/context.js";
import { findJobOf } from "../rpc/find-job.js";
import type { Closable } from "../startup/closers.js";
import { jobIdOf } from "./ids.js";

/** The leader of a shard deletes the files of jobs that are gone, whether retention or any kind of deletion has removed them. */
export function startArtifactSweeps(groups: Groups): Closable {
  const [{ artifactSpace, namespaces, options, log, clock }] = groups;
  const stop = new AbortController();
  const mayExist = async (taskId: string, namespace: string): Promise<boolean> => {
    const group = groups[namespaces.shardOf(namespace) ?? 0];
    if (!group.replica.serving) return true;
    return findJobOf(group, () => callerFrom(undefined), jobIdOf(taskId)).then(
      (job) => job !== undefined || !group.replica.serving,
      () => true, // a job that cannot be read keeps its files
    );
  };
  let running: Promise<void> | undefined;
  const stopRepeating = repeat(clock, options.retentionIntervalMs, () => {
    if (!groups.some(({ replica }) => replica.serving)) return;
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
