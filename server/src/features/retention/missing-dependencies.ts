// A job can depend on another job that has since been deleted or purged. The shard leader regularly looks for such
// dependencies, and tells the engine to fail the dependent jobs, which would otherwise wait forever.

import { create, toBinary } from "@bufbuild/protobuf";
import { FailDependentsCommandSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { repeat, Verb } from "@corvo/protocol";
import { internalCommand } from "@corvo/replica";
import type { RpcDeps } from "../../rpc/deps.js";
import { isGone } from "./erase-quotes.js";

const checkIntervalMs = 10_000;

/**
 * Starts a periodic check for jobs that wait for a dependency which no longer exists, and fails those jobs. Each run
 * checks only one page of dependencies, to limit disk reads.
 */
export function watchMissingDependencies(deps: RpcDeps): { close(): void } {
  const { replica, clock } = deps;
  let after = "";
  let isChecking = false;
  const checkPage = async (): Promise<void> => {
    const { found, next } = replica.engine.endedDependencies(after);
    after = next;
    for (const { serial, jobId } of found) {
      if (!replica.serving || !(await isGone([deps], jobId))) continue;
      const command = create(FailDependentsCommandSchema, { serial: BigInt(serial) });
      // A rejection of this command is ignored, because a later check finds the same missing dependency again.
      await replica.call(internalCommand(Verb.FAIL_DEPENDENTS, toBinary(FailDependentsCommandSchema, command)));
    }
  };
  const stop = repeat(clock, checkIntervalMs, () => {
    if (isChecking || !replica.serving) return;
    isChecking = true;
    void checkPage().finally(() => {
      isChecking = false;
    });
  });
  return { close: stop };
}
