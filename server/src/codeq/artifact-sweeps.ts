import { repeat } from "@corvo/protocol";
import type { Group } from "../group.js";
import { callerFrom } from "../rpc/context.js";
import { findJobOf } from "../rpc/find-job.js";
import type { Closable } from "../startup/closers.js";
import { jobIdOf } from "./ids.js";

/** The leader deletes the files of jobs that are gone, whether retention or any kind of deletion has removed them. */
export function startArtifactSweeps(group: Group): Closable {
  const { replica, artifactSpace, options, log, clock } = group;
  const stop = new AbortController();
  // A job that cannot be read keeps its files.
  const mayExist = (taskId: string): Promise<boolean> =>
    findJobOf(group, () => callerFrom(undefined), jobIdOf(taskId)).then(
      (job) => job !== undefined || !replica.serving,
      () => true,
    );
  let running: Promise<void> | undefined;
  const stopRepeating = repeat(clock, options.retentionIntervalMs, () => {
    if (!replica.serving) return;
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
