// Turns a request into a Raft command: it validates the request, submits it to the log, and returns the engine's
// response. `commandHandler` works on encoded bytes, for high-throughput methods. `command` wraps it for methods that
// work on decoded messages.

import {
  type DescMessage,
  type DescMethodUnary,
  type DescService,
  fromBinary,
  type MessageShape,
} from "@bufbuild/protobuf";
import type { HandlerContext as ConnectContext } from "@connectrpc/connect";
import { requestIdReused } from "@corvo/engine";
import type { commandTable } from "@corvo/gen/corvo/commands.js";
import { LimitService } from "@corvo/gen/corvo/v1/limit_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import {
  type CheckedJson,
  type ClientVerb,
  type CommandRule,
  commandFlags,
  commandRule,
  findVerb,
  isRefusal,
  type Refusal,
  shortCopy,
  toBytes,
  type ValidRequest,
  Verb,
} from "@corvo/protocol";
import type { Command } from "@corvo/replica";
import { accessOf, type Call, type RpcError, restExtensions, type UnaryHandler } from "@corvo/transport";
import { principalOf } from "../auth/principal.js";
import { traceAcks, tracing, withTrace } from "../tracing/carry.js";
import { callOf } from "../util/call-context.js";
import { toRpcError } from "../util/messages.js";
import { diskRefusal } from "./admission.js";
import { checkAccessUnchanged, submitFor } from "./changes.js";
import { callerOf, clientOfCall, namespaceOfJobs, readsOf } from "./context.js";
import type { RpcDeps } from "./deps.js";
import { checkedJson } from "./long-requests.js";
import { sizeLimitsAt } from "./size-limits.js";

type CommandMethod<M> =
  M extends DescMethodUnary<infer I, infer O>
    ? (request: MessageShape<I>, context: ConnectContext) => Promise<MessageShape<O>>
    : never;

type CommandInput = (typeof commandTable)[number]["method"]["input"];

type CommandMethods<S extends DescService> = {
  [N in keyof S["method"] as S["method"][N]["input"] extends CommandInput ? N : never]: CommandMethod<S["method"][N]>;
};

/**
 * Returns the default implementation of each method in `service` that maps to a Raft command. Hand-written handlers
 * call these implementations and add their own logic around them.
 */
export function commands<S extends DescService>(deps: RpcDeps, service: S): CommandMethods<S> {
  const methods = service.methods.filter((method) => findVerb(method) !== undefined) as DescMethodUnary[];
  return Object.fromEntries(methods.map((method) => [method.localName, command(deps, method)])) as CommandMethods<S>;
}

/**
 * Returns a Connect handler that validates a request, submits it to the Raft log as a command, and returns the engine's
 * response. By default, the validation rules come from the `.proto` file. Pass `rule` to override them.
 */
export function command<I extends DescMessage, O extends DescMessage>(
  deps: RpcDeps,
  method: DescMethodUnary<I, O>,
  rule: CommandRule = commandRule(findVerb(method)!),
): (request: MessageShape<I>, context: ConnectContext) => Promise<MessageShape<O>> {
  const { handle } = commandHandler(deps, rule);
  return async (request, context) =>
    fromBinary(method.output, await handle(callOf(context), toBytes(method.input, request)));
}

/**
 * Works like `command`, for a request that adds data of this size to an existing job. While the disk is too full for it, the
 * request follows the rule of new jobs: it is rejected, unless it is a retry of one that has already succeeded.
 */
export function commandWithData<I extends DescMessage, O extends DescMessage>(
  deps: RpcDeps,
  method: DescMethodUnary<I, O>,
  bytesOf: (request: MessageShape<I>) => number,
): (request: MessageShape<I>, context: ConnectContext) => Promise<MessageShape<O>> {
  const rule = commandRule(findVerb(method)!);
  const run = command(deps, method);
  const runIfRetried = command(deps, method, {
    ...rule,
    validate(bytes, options) {
      const valid = rule.validate(bytes, options);
      return isRefusal(valid) ? valid : { ...valid, addsJobs: true };
    },
  });
  return (request, context) =>
    (diskRefusal(deps, callOf(context), bytesOf(request)) ? runIfRetried : run)(request, context);
}

/**
 * Converts the engine's response into the response for the client. The engine reuses its buffer afterwards, so the
 * function must copy any bytes that it returns or keeps.
 */
type Respond = (response: Uint8Array, call: Call, request: Uint8Array) => Uint8Array;

/**
 * Returns an RPC handler that validates an encoded request and submits it to the Raft log. The optional `respond`
 * function can transform the engine's response before it is sent to the client.
 */
export function commandHandler(deps: RpcDeps, rule: CommandRule, respond: Respond = shortCopy): UnaryHandler {
  return {
    kind: "unary",
    handle(call, request) {
      // If memory or disk space is short, new jobs are rejected before any time is spent on validating them.
      if (rule.addsJobs) acceptNewJobs(deps, call, { verb: rule.verb, body: request });
      const json = checkedJson(call, request, rule.verb);
      return json instanceof Promise
        ? json.then((checked) => {
            // A large request is validated over several event loop iterations, during which the caller may have lost
            // access.
            checkAccessUnchanged(deps, call);
            return execute(deps, call, rule, respond, checked.request, checked);
          })
        : execute(deps, call, rule, respond, request, json);
    },
  };
}

/**
 * Executes a command that the server has built itself while handling a call to a different RPC method. Throws if the
 * caller's access has changed. Do not use `commandHandler` for this purpose: it assumes that the bytes are the call's
 * own request, and would parse a large command with the wrong schema.
 */
export function executeOwn(deps: RpcDeps, call: Call, verb: ClientVerb, request: Uint8Array): Promise<Uint8Array> {
  checkAccessUnchanged(deps, call);
  return execute(deps, call, commandRule(verb), shortCopy, request, undefined);
}

function execute(
  deps: RpcDeps,
  call: Call,
  rule: CommandRule,
  respond: Respond,
  request: Uint8Array,
  json: CheckedJson | undefined,
): Promise<Uint8Array> {
  const { command, valid } = validated(deps, call, rule, request, json);
  if (valid.addsJobs || rule.addsJobs) acceptNewJobs(deps, call, command);
  return submitValid(deps, call, rule, { command, valid }, (bytes) => respond(bytes, call, request));
}

/** Submits a command that has passed all checks. If the request sets `validate_only`, it does a dry run instead. */
export function submitValid(
  deps: RpcDeps,
  call: Call,
  rule: CommandRule,
  { command, valid }: ReturnType<typeof validated>,
  respond: (response: Uint8Array) => Uint8Array,
): Promise<Uint8Array> {
  if (valid.dryRun) return dryRun(deps, call, command, rule);
  return new Promise((resolve, reject) =>
    submitFor(deps, call, command, {
      respond: (bytes) => resolve(respond(bytes)),
      reject: (refusal) => reject(refusalOf(rule, refusal)),
    }),
  );
}

/**
 * Throws if the server is too low on memory or disk space to accept new jobs. A retry of a request that was already
 * executed is still accepted, so that the caller can learn the IDs of its jobs.
 */
function acceptNewJobs(
  { replica }: RpcDeps,
  call: Call,
  { verb, body, requestHash }: Pick<Command, "verb" | "body"> & Partial<Command>,
): void {
  const refusal = replica.rejectsNewWork(namespaceOfJobs(call), verb === Verb.COMMIT ? "runningJob" : "anyProducer");
  if (refusal && !replica.engine.remembers(verb, callerOf(call).namespace, body, requestHash))
    throw toRpcError(refusal);
}

/**
 * Checks a command without executing it, for a request that sets `validate_only`. Throws the error that the real
 * request would get, or returns an empty response if it would succeed.
 */
export async function dryRun(deps: RpcDeps, call: Call, command: Command, rule?: CommandRule): Promise<Uint8Array> {
  const refusal = await deps.replica.dryRun(command);
  if (refusal !== undefined) throw rule ? refusalOf(rule, refusal) : toRpcError(refusal);
  call.addHeader("corvo-validate-only", "true");
  return new Uint8Array(0);
}

function refusalOf(rule: CommandRule, refusal: Refusal): RpcError {
  return toRpcError({ ...refusal, field: refusal.field ?? fieldOf(rule, refusal.reason) });
}

/**
 * Guesses which request field caused an error that does not name a field. By convention, field number 1 of a request
 * identifies the object that the request acts on, so it is blamed for `NOT_FOUND` and `WRONG_STATE`.
 */
function fieldOf({ schema }: CommandRule, reason: string): string | undefined {
  if (reason === "STALE_FENCE") return "fence";
  return reason === "NOT_FOUND" || reason === "WRONG_STATE"
    ? schema.fields.find((field) => field.number === 1)?.name
    : undefined;
}

/**
 * Converts a request to a command, and throws if the request is invalid. `checkedJson` says which JSON fields have
 * already been checked, so that they are not checked twice.
 */
export function validated(
  deps: RpcDeps,
  call: Call,
  rule: CommandRule,
  request: Uint8Array,
  checkedJson?: CheckedJson,
): { command: Command; valid: ValidRequest } {
  const valid = validate(deps, call, rule, request, checkedJson);
  if (isRefusal(valid)) {
    // If the server's limits have changed, a retry can fail validation even though the original request succeeded. A
    // validation error would then wrongly imply that no job was added, so we report that the request ID was already
    // used instead.
    const dependsOnFlags = valid.reason === "PAYLOAD_TOO_LARGE" || valid.field?.endsWith("callback_url");
    const wasExecuted = dependsOnFlags && deps.replica.engine.remembers(rule.verb, callerOf(call).namespace, request);
    throw toRpcError(wasExecuted ? requestIdReused() : valid);
  }
  if (valid.warning !== undefined) call.addHeader("corvo-warning", valid.warning);
  if (tracing.jobs !== undefined && rule.verb === Verb.ACK_BATCH)
    traceAcks(tracing.jobs, call, readsOf(deps, call), valid.body);
  // The trace context is added after the request has been hashed for deduplication, because a retry has a different
  // trace context but must have the same hash.
  const body = rule.addsJobs ? withTrace(call, rule.verb, valid.body) : valid.body;
  return { command: toCommand(deps, call, rule.verb, body, valid), valid };
}

/** Validates a request with this server's limits. */
export function validate(
  { options, replica, checkHost }: RpcDeps,
  call: Call,
  rule: CommandRule,
  request: Uint8Array,
  checkedJson?: CheckedJson,
): ValidRequest | Refusal {
  const engineLevel = replica.engine.level;
  const { payloadBytesMax, resultBytesMax } = sizeLimitsAt(engineLevel, options);
  const rest = call.protocol === "rest";
  const sender = principalOf(call)?.identity;
  return rule.validate(request, { payloadBytesMax, resultBytesMax, engineLevel, rest, checkHost, checkedJson, sender });
}

const limitVerbs = new Set<Verb | undefined>(LimitService.methods.map((method) => findVerb(method)));
const configureQueues = accessOf(QueueService.method.setConcurrency, restExtensions);

/**
 * Tells the engine if the caller of a `LimitService` command lacks the permission to configure queues, by returning the
 * `cannotConfigureQueues` flag. Otherwise, returns 0. The permission is needed only to change a limit that applies to
 * queue name patterns. The engine has to check that, because such patterns can be added to the limit while this command
 * is in flight.
 */
function permissionFlags(call: Call, verb: Verb): number {
  const isDenied = limitVerbs.has(verb) && principalOf(call)?.identity.may(configureQueues) === false;
  return isDenied ? commandFlags.cannotConfigureQueues : 0;
}

export function toCommand(
  { guard }: RpcDeps,
  call: Call,
  verb: Verb,
  body: Uint8Array,
  { requestHash, dependsOn }: Pick<ValidRequest, "requestHash" | "dependsOn">,
): Command {
  const { flags, namespace, principal, queueScope } = callerOf(call);
  return {
    verb,
    flags: flags | permissionFlags(call, verb) | (call.protocol === "rest" ? commandFlags.absentResult : 0),
    namespace,
    principal,
    queueScope,
    requestHash,
    dependsOn,
    client: clientOfCall(call),
    mayContinue: () => guard.isUnchanged(call),
    body,
  };
}
