// Handles the requests for one job that say what a person saw. The engine compares the job with it. Engine level 1 does
// not know `seen`, so there the leader compares before it logs the action, and the engine checks only the state.

import { type DescMessage, type DescMethodUnary, type MessageShape, toBinary } from "@bufbuild/protobuf";
import type { HandlerContext } from "@connectrpc/connect";
import { seenRefusal } from "@corvo/engine";
import type { SeenJob } from "@corvo/gen/corvo/v1/job_pb.js";
import { findVerb } from "@corvo/protocol";
import { callOf } from "../util/call-context.js";
import { toRpcError } from "../util/messages.js";
import { checkAccessUnchanged } from "./changes.js";
import { command } from "./commands.js";
import { callerOf } from "./context.js";
import type { RpcDeps } from "./deps.js";
import { findJob } from "./find-job.js";

interface JobRequest {
  jobId: string;
  seen?: SeenJob;
  ifState?: string[];
}

/** Returns the handler of a command for one job, whose request can have the field `seen`. */
export function commandIfAsSeen<I extends DescMessage, O extends DescMessage>(
  deps: RpcDeps,
  method: DescMethodUnary<I, O>,
) {
  const run = command(deps, method);
  const verb = findVerb(method)!;
  return async (request: MessageShape<I> & JobRequest, context: HandlerContext): Promise<MessageShape<O>> => {
    const { jobId, seen } = request;
    if (seen === undefined) return await run(request, context);
    const logged = { ...request };
    // A running job is retried only if `if_state` names that state.
    if (logged.ifState?.length === 0 && seen.state !== "") logged.ifState = [seen.state];
    if (deps.replica.engine.level >= 2) return await run(logged, context);

    logged.seen = undefined;
    const call = callOf(context);
    const job = await findJob(deps, call, jobId);
    const refusal = job && seenRefusal(seen, job);
    // A request that is sent again gets its first response, although it has changed the job itself.
    const isResent = deps.replica.engine.remembers(verb, callerOf(call).namespace, toBinary(method.input, logged));
    if (refusal !== undefined && !isResent) throw toRpcError(refusal);
    checkAccessUnchanged(deps, call);
    return await run(logged, context);
  };
}
