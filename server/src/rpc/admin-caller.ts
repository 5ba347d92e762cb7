// Helpers for long administrative requests, such as backups and imports, which arrive over RPC or over plain HTTP.
import type { DescMethod } from "@bufbuild/protobuf";
import { accessOf, type Call, rejected, restExtensions } from "@corvo/transport";
import { defaultNamespace, Principal } from "../auth/principal.js";
import type { RpcDeps } from "./deps.js";

export type Caller = Pick<Call, "principal" | "peer" | "header" | "aborted">;

/** Throws if the caller has disconnected or has lost its permission. Call this after each pause in a long operation. */
export function assertCaller(
  { guard }: Pick<RpcDeps, "guard">,
  { principal, aborted }: Caller,
  method: DescMethod,
): void {
  const refusal =
    principal instanceof Principal ? guard.denial(principal, accessOf(method, restExtensions)) : undefined;
  if (refusal !== undefined) throw refusal;
  if (aborted) throw rejected("CANCELED", "The client cancelled the request before it finished.");
}

/**
 * Returns the fields that identify a caller in the server's log output. Backups, exports and restores are logged there
 * instead of in the audit log, for two reasons: followers cannot write audit records, and a restore replaces the audit
 * log.
 */
export function callerFacts({ principal, peer }: Caller): Record<string, string> {
  const who = principal instanceof Principal ? principal : undefined;
  return { principal: who?.name || "anonymous", peer };
}

/** Returns the namespace in the caller's `X-Corvo-Namespace` header, or an empty string if there is none. */
export function chosenNamespace(caller: Caller): string {
  return caller.header("x-corvo-namespace") ?? "";
}

/**
 * Reports whether the caller has selected a namespace other than `default` with the `X-Corvo-Namespace` header. A full
 * backup always contains all namespaces, so it cannot honor such a selection.
 */
export function hasChosenTenant(caller: Caller): boolean {
  return !["", defaultNamespace].includes(chosenNamespace(caller));
}
