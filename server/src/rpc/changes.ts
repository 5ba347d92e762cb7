// Submits commands to the Raft log on behalf of a call. It also tracks whether a call has changed anything, because the
// audit log must record a change even if the call fails afterwards.

import { create, type DescMessage, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { type Refusal, requestHash, type Verb } from "@corvo/protocol";
import type { Command, Reply } from "@corvo/replica";
import type { Call } from "@corvo/transport";
import { principalOf } from "../auth/principal.js";
import { toRpcError } from "../util/messages.js";
import { callerOf } from "./context.js";
import type { RpcDeps } from "./deps.js";

/**
 * Counts each call's commands that have not been rejected. Pending commands count too, because a call can end before
 * they are applied.
 */
const counts = new WeakMap<Call, { commands: number }>();

/**
 * A description of what a call did, for its audit record. A handler sets it if its response has no `decision` field.
 */
export const decisions = new WeakMap<Call, string>();

/** Counts the commands of a call from now on. Returns a function that says whether the call may have changed something. */
export function watchChanges(call: Call): () => boolean {
  const count = { commands: 0 };
  counts.set(call, count);
  return () => count.commands > 0;
}

/**
 * Marks a call as having changed something, for the audit log. Use it for changes that do not go through `submitFor`.
 */
export function noteChange(call: Call): void {
  const count = counts.get(call);
  if (count !== undefined) count.commands++;
}

/** Submits a command for a call. Every service must submit its commands through this function. */
export function submitFor({ replica, guard }: RpcDeps, call: Call, given: Command, reply: Reply): void {
  const command = given.mayContinue === undefined ? { ...given, mayContinue: () => guard.isUnchanged(call) } : given;
  const count = counts.get(call);
  if (count === undefined) return replica.submit(command, reply);
  count.commands++;
  replica.submit(command, {
    respond: (bytes, granted) => reply.respond(bytes, granted),
    reject(refusal) {
      count.commands--;
      reply.reject(refusal);
    },
  });
}

/**
 * Throws if the caller's access has changed. A call that submits several commands must check this before each of them.
 */
export function checkAccessUnchanged({ guard }: RpcDeps, call: Call): void {
  // Streams that were opened with a codeQ token are not checked, because they may continue after the token has expired.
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

/** Encodes and submits an internal command. Resolves with the engine's response, or rejects with its error. */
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
