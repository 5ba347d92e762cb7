// Decides which settings may be empty. An empty value usually comes from a shell variable that was never set. If the
// server treated such a value as absent, it could start without its password or TLS, use the wrong directory, or create
// a new cluster.

import type { ServerFlag } from "./flag.js";

export const emptyValueText = "must not be empty; give it a value, or leave it out";

/**
 * These flags may be empty, because that does not make the server less safe. Scripts written for Corvo 0.3 pass empty
 * values for several of them.
 */
const harmless = ["raft-advertise", "discover-dns-name", "otel-endpoint", "cors-origins", "log-level", "log-format"];

/**
 * Maps a flag to the other flags that make an empty value acceptable for it. For example, an empty `--join` is accepted
 * if `--bootstrap` is set, because the user's intent is then clear.
 */
const harmlessWith: Readonly<Record<string, readonly string[]>> = {
  join: ["bootstrap", "discover"],
  discover: ["bootstrap", "join"],
  "oidc-issuer-url": ["admin-password"],
  "oidc-client-id": ["admin-password"],
};

/** Reports whether a value is blank. A list of empty entries, as from `--join "$FIRST,$SECOND"`, is blank too. */
export function isBlank(value: string): boolean {
  return /^[\s,]*$/.test(value);
}

export function mayBeEmpty({ name, ignored }: ServerFlag, hasValue: (name: string) => boolean): boolean {
  return ignored !== undefined || harmless.includes(name) || (harmlessWith[name] ?? []).some(hasValue);
}
