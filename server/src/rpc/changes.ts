// Submits commands to the Raft log on behalf of a call. It also tracks whether a call has changed anything, because the
// audit log must record a change even if the call fails afterwards.

import { create, type DescMessage, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { type Refusal, requestHash, type Verb } from "@corvo/protocol";
import type { Command, Reply } from "@corvo/replica";
import type { Call } from "@corvo/transport";
import type { ChangedJobs, ChangedSetting, StartedTask } from "../auth/audit-log.js";
import { principalOf } from "../auth/principal.js";
import { toRpcError } from "../util/messages.js";
import { callerOf } from "./context.js";
import type { RpcDeps } from "./deps.js";
import { noticingRepeat } from "./repeats.js";

/**
 * For each call, the number of Raft commands that it has submitted and that have not been rejected. The audit log uses
 * this number to tell whether a failed call may have changed data. Commands that are still in flight count too, because
 * they can be applied after the call has ended.
 */
const counts = new WeakMap<Call, CommandCount>();

export interface CommandCount {
  /** It leaves out the commands that an earlier attempt of the request had executed. */
  commands: number;
  /** Whether an earlier attempt with the same request ID had executed all or part of the request. */
  isRepeat: boolean;
}

/**
 * Maps a call to a description of what it did, which is stored in the call's audit record. Handlers use this map if
 * their response message has no `decision` field to carry the description.
 */
export const decisions = new WeakMap<Call, string>();

/**
 * The old and new values of the settings that a call has changed, for its audit record. The interceptor for settings
 * finds them, unless the handler has set them.
 */
export const changedSettings = new WeakMap<Call, readonly ChangedSetting[]>();

/** The jobs that a call's bulk action has changed, for its audit record. */
export const changedJobs = new WeakMap<Call, ChangedJobs>();

/** The queues of the jobs that a call acts on, for its audit record. */
export const queuesOfCall = new WeakMap<Call, readonly string[]>();

/** The background bulk action that a call has started, for its audit record. */
export const startedTasks = new WeakMap<Call, StartedTask>();

/** Starts counting the Raft commands that a call submits. The result stays up to date. */
export function watchChanges(call: Call): Readonly<CommandCount> {
  const count = { commands: 0, isRepeat: false };
  counts.set(call, count);
  return count;
}

/** Marks a call as a repeat, for the audit log. Use it if a handler finds the earlier attempt without a command. */
export function noteRepeat(call: Call): void {
  const count = counts.get(call);
  if (count !== undefined) count.isRepeat = true;
}

/**
 * Marks a call as having changed something, for the audit log. Use it for changes that do not go through `submitFor`.
 */
export function noteChange(call: Call): void {
  const count = counts.get(call);
  if (count !== undefined) count.commands++;
}

/**
 * Submits a command to the Raft log on behalf of a call. Every service must submit its commands through this function,
 * so that the audit log knows whether the call has changed anything.
 */
export function submitFor({ replica, guard }: RpcDeps, call: Call, given: Command, reply: Reply): void {
  const command = given.mayContinue === undefined ? { ...given, mayContinue: () => guard.isUnchanged(call) } : given;
  const count = counts.get(call);
  if (count === undefined) return replica.submit(command, reply);
  count.commands++;
  const counting: Reply = {
    respond: (bytes, granted) => reply.respond(bytes, granted),
    reject(refusal) {
      count.commands--;
      reply.reject(refusal);
    },
  };
  const onRepeat = (): void => {
    count.commands--;
    count.isRepeat = true;
  };
  replica.submit(command, noticingRepeat(replica, command, counting, onRepeat));
}

/**
 * Throws if the caller's access has changed. A call that submits several commands must check this before each of them.
 */
export function checkAccessUnchanged({ guard }: RpcDeps, call: Call): void {
  // Skip the check for streams that were opened with a token of the codeQ-compatible API. Such a stream is allowed to
  // stay open after its token has expired.
  if (call.method.methodKind === "unary" || principalOf(call)?.isRevocable) guard.checkUnchanged(call);
}

/**
 * Submits a command, but rejects if the caller's access has changed since its call began. Use it in calls that submit
 * several commands.
 */
export function submitChecked(deps: RpcDeps, call: Call, command: Command): Promise<Uint8Array | Refusal> {
  return new Promise((resolve) => {
    checkAccessUnchanged(deps, call);
    submitFor(deps, call, command, { respond: (bytes) => resolve(bytes.slice()), reject: resolve });
  });
}

/**
 * Encodes a command that the server has built itself, and submits it to the Raft log on behalf of a call. Resolves with
 * the engine's response, or rejects with the engine's error.
 */
export function submit<I extends DescMessage>(
  deps: RpcDeps,
  call: Call,
  verb: Verb,
  schema: I,
  message: MessageInitShape<I>,
): Promise<Uint8Array> {
  const body = toBinary(schema, create(schema, message), { writeUnknownFields: false });
  const { requestId } = message as { requestId?: string };
  const hash = requestId === undefined || requestId === "" ? undefined : requestHash(schema, body);
  return new Promise((resolve, reject) =>
    submitFor(
      deps,
      call,
      {
        verb,
        ...callerOf(call),
        requestHash: hash,
        body,
      },
      { respond: (bytes) => resolve(bytes.slice()), reject: (refusal) => reject(toRpcError(refusal)) },
    ),
  );
}
