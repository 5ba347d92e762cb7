// Extracts the caller's name, namespace and queue scope from a call, so that the engine can act on the caller's behalf.
import type { Reads } from "@corvo/engine";
import { commandFlags } from "@corvo/protocol";
import type { Command, Replica } from "@corvo/replica";
import type { Call } from "@corvo/transport";
import { defaultNamespace, type Principal, principalOf } from "../auth/principal.js";

/** Returns the caller's name as it is recorded in Raft commands. It is empty if authentication is off. */
export function principalName(call: Call): string {
  return principalOf(call)?.name ?? "";
}

/**
 * Returns the caller's namespace as it is recorded in Raft commands, where an empty string stands for the `default`
 * namespace.
 */
export function namespaceName(call: Call): string {
  return callerOf(call).namespace;
}

/**
 * Returns a read-only view of the engine's state that contains only what the caller may see. Queue names in the view
 * have no namespace prefix, unless the caller can see all namespaces.
 */
export function readsOf({ replica }: { replica: Replica }, call: Call): Reads {
  return replica.engine.reads(callerOf(call));
}

/** Returns the namespace to which the caller can add jobs, or undefined if it can add them to any namespace. */
export function namespaceOfJobs(call: Call): string | undefined {
  return (callerOf(call).flags & commandFlags.allNamespaces) === 0 ? namespaceName(call) : undefined;
}

/**
 * Returns a key that identifies the calling client. When many commands are waiting to be written to the Raft log, the
 * server uses this key to give each client a fair share.
 */
export function clientOfCall(call: Call): string {
  return principalOf(call)?.client ?? call.peer;
}

/** The fields of a Raft command that identify its caller and say which namespaces and queues that caller may access. */
export type Caller = Pick<Command, "flags" | "namespace" | "principal" | "queueScope">;

export function callerOf(call: Call): Caller {
  return callerFrom(principalOf(call));
}

/**
 * Returns the fields that identify the caller `who` in a Raft command. If `who` is undefined, the command runs as the
 * server itself, with access to all namespaces.
 */
export function callerFrom(who: Principal | undefined): Caller {
  return {
    flags: flagsOf(who),
    namespace: who === undefined || who.namespace === defaultNamespace ? "" : who.namespace,
    principal: who?.name ?? "",
    queueScope: who?.identity.queueScope ?? "",
  };
}

function flagsOf(who: Principal | undefined): number {
  if (who === undefined || who.seesAll) return commandFlags.allNamespaces;
  return who.ownsServerSettings ? commandFlags.confinedAdmin : 0;
}
