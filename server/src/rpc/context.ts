// Derives from a call on whose behalf the engine should act: the caller's name, namespace and queue scope.
import type { Reads } from "@corvo/engine";
import { commandFlags } from "@corvo/protocol";
import type { Command, Replica } from "@corvo/replica";
import type { Call } from "@corvo/transport";
import { defaultNamespace, type Principal, principalOf } from "../auth/principal.js";

/** Returns the caller's name for the log. It is empty if authentication is off. */
export function principalName(call: Call): string {
  return principalOf(call)?.name ?? "";
}

/** Returns the caller's namespace for the log. It is empty for `default`. */
export function namespaceName(call: Call): string {
  return callerOf(call).namespace;
}

/** Returns read access to the engine that shows only the caller's objects, under the names that the caller uses. */
export function readsOf({ replica }: { replica: Replica }, call: Call): Reads {
  return replica.engine.reads(callerOf(call));
}

/** Returns the namespace to which the caller can add jobs, or undefined if it can add them to any namespace. */
export function namespaceOfJobs(call: Call): string | undefined {
  return (callerOf(call).flags & commandFlags.allNamespaces) === 0 ? namespaceName(call) : undefined;
}

/** Returns the name under which the caller gets its fair share of the log's capacity. */
export function clientOfCall(call: Call): string {
  return principalOf(call)?.client ?? call.peer;
}

/** The fields of a command that say for whom it runs. */
export type Caller = Pick<Command, "flags" | "namespace" | "principal" | "queueScope">;

export function callerOf(call: Call): Caller {
  return callerFrom(principalOf(call));
}

/** Returns the caller fields for a principal. Without a principal, the command runs for the server itself. */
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
