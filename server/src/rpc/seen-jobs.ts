// Compares a job with what a person saw before they decided on an action. The leader does this before it logs the action,
// and the engine then checks again that the job's state has not changed. The engine does not check the queue, so the
// leader runs the requests for one job one at a time.

import { type DescMessage, type DescMethodUnary, type MessageShape, toBinary } from "@bufbuild/protobuf";
import { timestampMs } from "@bufbuild/protobuf/wkt";
import type { HandlerContext } from "@connectrpc/connect";
import { jobStateNames, type QueriedJob } from "@corvo/engine";
import type { SeenJob } from "@corvo/gen/corvo/v1/job_pb.js";
import { findVerb, quoted } from "@corvo/protocol";
import { type Call, rejected } from "@corvo/transport";
import { callOf } from "../util/call-context.js";
import { turnsByKey } from "../util/in-turn.js";
import { checkAccessUnchanged } from "./changes.js";
import { command } from "./commands.js";
import { callerOf } from "./context.js";
import type { RpcDeps } from "./deps.js";
import { findJob } from "./find-job.js";

/** Says how a job differs from what was seen, or returns undefined if it does not. */
export function changeSince(seen: SeenJob, job: QueriedJob): string | undefined {
  const state = jobStateNames[job.state];
  if (seen.state !== "" && seen.state !== state) return `it is ${state} instead of ${seen.state}`;
  if (seen.queue !== "" && seen.queue !== job.queue) return `it has moved to the queue ${quoted(job.queue)}`;
  const hasOtherStart = seen.startedAt !== undefined && timestampMs(seen.startedAt) !== job.startedMs;
  if (hasOtherStart || (seen.attempt ?? job.attempt) !== job.attempt) return "it has run again in the meantime";
  if (seen.holdId !== "" && seen.holdId !== job.holds[0]?.id) return "it has another hold";
  const { undoneCount } = job.document;
  if ((seen.undoneCount ?? undoneCount) !== undoneCount) return "its rollback has gone on";
  return undefined;
}

interface JobRequest {
  jobId: string;
  seen?: SeenJob;
  ifState?: string[];
}

/** All methods of a shard share their turns. */
const turns = new WeakMap<RpcDeps["replica"], ReturnType<typeof turnsByKey>>();

/** Returns the handler of a command for one job, whose request can have the field `seen`. */
export function commandIfAsSeen<I extends DescMessage, O extends DescMessage>(
  deps: RpcDeps,
  method: DescMethodUnary<I, O>,
) {
  const run = command(deps, method);
  const verb = findVerb(method)!;
  const inTurn = turns.getOrInsertComputed(deps.replica, turnsByKey);

  /** Returns the request for the log, or throws if the job has changed. */
  async function checked(request: MessageShape<I> & JobRequest, call: Call): Promise<MessageShape<I>> {
    const { jobId, seen } = request;
    if (seen === undefined) return request;
    const logged = { ...request, seen: undefined };
    if (logged.ifState?.length === 0 && seen.state !== "") logged.ifState = [seen.state];
    const job = await findJob(deps, call, jobId);
    const change = job && changeSince(seen, job);
    // A request that is sent again gets its first response, although it has changed the job itself.
    const isResent = deps.replica.engine.remembers(verb, callerOf(call).namespace, toBinary(method.input, logged));
    if (change !== undefined && !isResent) {
      const message = `Job "${jobId}" was left alone, because ${change}. Look at it again.`;
      throw rejected("WRONG_STATE", message, { field: "seen" });
    }
    return logged;
  }

  return (request: MessageShape<I> & JobRequest, context: HandlerContext): Promise<MessageShape<O>> =>
    inTurn(request.jobId, async () => {
      const call = callOf(context);
      const logged = await checked(request, call);
      checkAccessUnchanged(deps, call);
      return await run(logged, context);
    });
}
