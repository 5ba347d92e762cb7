// Handles `Heartbeat`. Lease renewals go through the Raft log, while the details that a worker reports about itself are
// kept only in this node's memory. If an operator has told the worker to quiet down or stop, the response passes that
// command on.

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { putText, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { ForgetWorkerCommandSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { ResumeWorkerRequestSchema } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { HeartbeatRequestReader, HeartbeatResponseTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { type WorkerFacts, WorkerFactsSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { commandRule, isRefusal, Verb } from "@corvo/protocol";
import { internalCommand } from "@corvo/replica";
import type { Call, UnaryHandler } from "@corvo/transport";
import { fullName } from "../../auth/names.js";
import { principalOf } from "../../auth/principal.js";
import { namespaceOf, type WorkerRegistry } from "../../features/workers/worker-registry.js";
import { commandHandler, dryRun, validated } from "../../rpc/commands.js";
import { namespaceName } from "../../rpc/context.js";
import { toRpcError } from "../../util/messages.js";
import type { NativeDeps } from "./deps.js";

const reader = new HeartbeatRequestReader();
const rule = commandRule(Verb.HEARTBEAT);

/** Returns the handler of `Heartbeat`, which renews the leases and stores the worker's details in `table`. */
export function heartbeatHandler(deps: NativeDeps, table: WorkerRegistry): UnaryHandler {
  const plain = commandHandler(deps, rule);
  return {
    kind: "unary",
    async handle(call, request) {
      if (!reportsFacts(request)) return plain.handle(call, request);
      const { command, valid } = validated(deps, call, rule, request);
      if (valid.dryRun) return dryRun(deps, call, command);
      const r = reader.read(command.body, 0, command.body.length);
      const jobs = r.jobsCount;
      const facts = fromBinary(WorkerFactsSchema, command.body.subarray(r.workerStart, r.workerEnd));
      for (const queue of facts.queues) fullName(principalOf(call), queue);
      const namespace = namespaceName(call);
      if (!facts.leaving) table.report(namespace, facts);
      const currentCommand = (): string => deps.workerCommands.of(namespace, facts.queues, facts.workerId);
      if (jobs > 0) {
        const response = await plain.handle(call, command.body);
        if (facts.leaving) await leave(deps, table, call, facts);
        return withCommand(response, currentCommand());
      }
      const refusal = await deps.replica.dryRun(command);
      if (refusal !== undefined) throw toRpcError(refusal);
      if (facts.leaving) await leave(deps, table, call, facts);
      return withCommand(nothing, currentCommand());
    },
  };
}

const nothing = new Uint8Array(0);
const w = new Writer(512);

/**
 * Adds a pending operator command, such as "stop", to the response of a worker's heartbeat. If `command` is empty, the
 * response is returned unchanged.
 */
function withCommand(response: Uint8Array, command: string): Uint8Array {
  if (command === "") return response;
  w.reset();
  putText(w, HeartbeatResponseTag.order, command);
  return Buffer.concat([response, w.view()]);
}

/**
 * Handles the last heartbeat of a worker that is shutting down. It removes the worker from the worker list. It also
 * clears any operator command that told the worker to stop fetching or to exit, so that the next worker with the same
 * ID can fetch jobs.
 *
 * An API key that is restricted to certain queues may not clear such a command, because it could be using another
 * worker's ID. In that case, the worker stays in the list, so that operators can still see the command.
 */
async function leave(deps: NativeDeps, table: WorkerRegistry, call: Call, facts: WorkerFacts): Promise<void> {
  const { workerId: id, hostname, queues } = facts;
  const namespace = namespaceName(call);
  const hasCommand = deps.workerCommands.of(namespace, queues, id) !== "";
  const inScope = principalOf(call)?.identity.inScope;
  if (hasCommand && inScope !== undefined) return;
  table.forget(namespace, facts);
  const owner = namespace || namespaceOf(queues);
  const submit = async (verb: Verb, body: Uint8Array): Promise<void> => {
    const reply = await deps.replica.call({ ...internalCommand(verb, body), namespace: owner });
    if (isRefusal(reply)) throw toRpcError(reply);
  };
  if (hasCommand) {
    await submit(Verb.RESUME_WORKER, toBinary(ResumeWorkerRequestSchema, create(ResumeWorkerRequestSchema, { id })));
    deps.workerCommands.changed(owner, id);
  }
  const fetchedFrom = deps.replica.engine.queuesOfIdleWorker(owner, id, hostname);
  if (!fetchedFrom?.every((queue) => inScope?.(queue) ?? true)) return;
  const worker = create(ForgetWorkerCommandSchema, { workerId: id, hostname });
  await submit(Verb.FORGET_WORKER, toBinary(ForgetWorkerCommandSchema, worker));
}

function reportsFacts(request: Uint8Array): boolean {
  try {
    return reader.read(request, 0, request.length).hasWorker;
  } catch {
    // The request is malformed, which validation will report.
    return false;
  }
}
