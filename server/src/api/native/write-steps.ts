// Handles `WriteSteps`, with which workers save the step results of their jobs. One request carries updates for many
// jobs, and an invalid update must not fail the others. A rejected update is therefore left out of the Raft command,
// and its error is added to the engine's response afterwards.
import { beginMessage, endMessage, putBool, putBytes, putRange, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { WriteStepsRequestRules } from "@corvo/gen/corvo/field-rules.js";
import {
  StepStartReader,
  StepUpdateReader,
  WriteStepsRequestReader,
  WriteStepsRequestTag,
  WriteStepsResponseReader,
  WriteStepsResponseTag,
} from "@corvo/gen/corvo/v1/step_fast.js";
import {
  commandRule,
  isRefusal,
  partsRefusal,
  putRejectedUpdate,
  type Refusal,
  refuse,
  shortCopy,
  type ValidRequest,
  Verb,
} from "@corvo/protocol";
import type { Call, UnaryHandler } from "@corvo/transport";
import { diskRefusal, enqueueDenial, enqueueRefusal } from "../../rpc/admission.js";
import { submitValid, toCommand, validate } from "../../rpc/commands.js";
import type { RpcDeps } from "../../rpc/deps.js";
import { toRpcError } from "../../util/messages.js";

const rule = commandRule(Verb.WRITE_STEPS);
const forcedByCaller = refuse(
  "INVALID_VALUE",
  'Only the server can set "force_replay". Remove the field, and start the server with corvo dev --force-replay.',
  { field: "force_replay" },
);
const utf8 = new TextDecoder();
const request = new WriteStepsRequestReader();
const update = new StepUpdateReader();
const start = new StepStartReader();
const response = new WriteStepsResponseReader();

/**
 * One job's update from a `WriteSteps` request. It is either a validated request that contains only that update, or the
 * error with which the update was rejected.
 */
type Part = ValidRequest | Refusal;

export function writeStepsHandler(deps: RpcDeps): UnaryHandler {
  return {
    kind: "unary",
    async handle(call, bytes) {
      const whole = validate(deps, call, rule, bytes);
      if (isRefusal(whole) && !isAboutOneUpdate(whole, bytes)) throw toRpcError(whole);
      if (request.read(bytes).forceReplay) throw toRpcError(forcedByCaller);
      const checked = isRefusal(whole) ? split(deps, call, bytes) : [whole];
      const parents = checked.flatMap(parentsOfChildren);
      // When a parent job is retried, the engine puts its earlier child jobs back into their queues. Wait until that
      // has finished before adding new children. The old and new children may have to run in order, and the old ones
      // must then be queued first.
      if (parents.length > 0 && deps.replica.engine.hasCallsToContinue)
        for (const id of new Set(parents)) await deps.replica.whenContinued(id);
      // An undo is a job too, so it needs the permission to enqueue. It counts against no rate limit, since few ever run.
      const addsJobs = checked.some((part) => !isRefusal(part) && part.addsJobs);
      const noJobs = addsJobs
        ? (enqueueDenial(deps, call) ?? enqueueRefusal(deps, call, parents.length, "runningJob"))
        : undefined;
      const admit = (part: Part): Part => {
        if (isRefusal(part)) return part;
        if (!part.addsJobs) return diskRefusal(deps, call, part.body.length) ?? part;
        return noJobs ?? overtakingRefusal(deps, part) ?? part;
      };
      if (!isRefusal(whole) && admit(whole) === whole) return submit(deps, call, whole);

      const parts = (isRefusal(whole) ? checked : split(deps, call, bytes)).map(admit);
      const error = parts.find(isRefusal);
      const dryRun = request.read(bytes).validateOnly;
      if (dryRun && error !== undefined) throw toRpcError(error);
      const accepted = parts.flatMap((part) => (isRefusal(part) ? [] : [part.body]));
      if (accepted.length === 0) return mergeResults(parts, new Uint8Array(0));
      // Validate the accepted updates again as one request. The first validation may have stopped at an invalid update
      // before it checked the limits that apply to the request as a whole.
      const rest = validate(deps, call, rule, Buffer.concat(accepted));
      if (isRefusal(rest)) throw toRpcError(rest);
      const results = await submit(deps, call, { ...rest, dryRun });
      return dryRun ? results : mergeResults(parts, results);
    },
  };
}

/** Returns a temporary error if a new child would get ahead of earlier children that cannot continue at the moment. */
function overtakingRefusal({ replica: { engine } }: RpcDeps, part: Part): Refusal | undefined {
  if (!engine.hasCallsToContinue || !parentsOfChildren(part).some((id) => engine.awaitsContinuation(id)))
    return undefined;
  const message =
    "The job's earlier children cannot continue yet, because a record awaits its repair. Retry the request.";
  return refuse("UNAVAILABLE", message);
}

function submit(deps: RpcDeps, call: Call, valid: ValidRequest): Promise<Uint8Array> {
  const body = deps.options.forceReplay ? withForcedReplay(valid.body) : valid.body;
  return submitValid(deps, call, rule, { command: toCommand(deps, call, rule.verb, body, valid), valid }, shortCopy);
}

/** The option is written into each command, so that the log replays in the same way on a server without it. */
function withForcedReplay(body: Uint8Array): Uint8Array {
  const w = new Writer(8);
  putBool(w, WriteStepsRequestTag.forceReplay, true);
  return Buffer.concat([body, w.view()]);
}

/**
 * Reports whether a validation error concerns a single update, so that the request's other updates can still be
 * executed. Invalid UTF-8 inside an update counts as such an error, even though the error does not name a field.
 */
function isAboutOneUpdate({ field, reason }: Refusal, bytes: Uint8Array): boolean {
  if (reason !== "INVALID_MESSAGE") return field?.startsWith("updates[") === true;
  return (
    !partsRefusal(rule.schema, bytes) && request.read(bytes).updatesCount <= WriteStepsRequestRules.updates.maxItems
  );
}

/**
 * Validates each update separately. Field names in the errors are relative to the update, as in the engine's errors.
 */
function split(deps: RpcDeps, call: Call, bytes: Uint8Array): Part[] {
  const { updatesCount, updatesStart, updatesEnd } = request.read(bytes);
  return Array.from({ length: updatesCount }, (_, i) => {
    const w = new Writer(updatesEnd[i] - updatesStart[i] + 16);
    putRange(w, WriteStepsRequestTag.updates, bytes, updatesStart[i], updatesEnd[i]);
    const part = validate(deps, call, rule, w.view());
    if (!isRefusal(part)) return part;
    return { ...part, message: part.message.replace("updates[0].", ""), field: part.field?.replace("updates[0].", "") };
  });
}

/**
 * Returns the parent's job ID for each child job that the updates in `part` would enqueue. A parent with three new
 * children appears three times.
 */
function parentsOfChildren(part: Part): string[] {
  if (isRefusal(part) || !part.addsJobs) return [];
  const { buf, updatesCount, updatesStart, updatesEnd } = request.read(part.body);
  const parents: string[] = [];
  for (let i = 0; i < updatesCount; i++) {
    const { jobIdStart, jobIdEnd, startCount, startStart, startEnd } = update.read(buf, updatesStart[i], updatesEnd[i]);
    let id: string | undefined;
    for (let k = 0; k < startCount; k++)
      if (start.read(buf, startStart[k], startEnd[k]).hasChild)
        parents.push((id ??= utf8.decode(buf.subarray(jobIdStart, jobIdEnd))));
  }
  return parents;
}

/**
 * Builds the `WriteSteps` response, with one result for each update in request order. A rejected update gets its error,
 * and an accepted update gets its entry from `results`, the engine's response.
 */
function mergeResults(parts: readonly Part[], results: Uint8Array): Uint8Array {
  const { resultsStart, resultsEnd } = response.read(results);
  const w = new Writer(results.length + 256);
  let next = 0;
  for (const part of parts) {
    if (isRefusal(part)) {
      const at = beginMessage(w, WriteStepsResponseTag.results);
      putRejectedUpdate(w, part);
      endMessage(w, at);
    } else putBytes(w, WriteStepsResponseTag.results, results.subarray(resultsStart[next], resultsEnd[next++]));
  }
  return w.view();
}
