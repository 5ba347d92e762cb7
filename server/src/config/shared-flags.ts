// Lists the flags that should have the same value on all nodes of a cluster. If they differed, the cluster's behaviour
// would depend on which node is the leader. Nodes send these values to each other and store them in the Raft log, so
// never add a secret to this list.
import { createHash } from "node:crypto";
import { serverFlags } from "./flags.js";

/**
 * Maps each flag's name to its value as a string. Durations are in milliseconds and sizes are in bytes. A flag without
 * a value maps to an empty string.
 */
export type SharedFlags = Readonly<Record<string, string>>;

const names = `
  retention retention-completed retention-dead retention-cancelled retention-max-bytes retention-interval erase-within
  backup-retention durable read-view sqlite-mirror max-memory max-payload-size strict-requests events-kept no-compression
  webhook-allow-private webhook-timeout raft-election-timeout insecure-open cors-origins trusted-proxies
  rate-limit-enabled rate-limit-read-rps rate-limit-read-burst rate-limit-write-rps rate-limit-write-burst
  oidc-issuer-url oidc-client-id oidc-cli-client-id oidc-audiences oidc-scopes oidc-group-claim oidc-group-roles
  oidc-role-claim oidc-namespace-claim oidc-default-role oidc-session saml-header-auth`
  .trim()
  .split(/\s+/);

/**
 * Nodes send each other the values of some flags in order to compare them. A value is shortened if it has more than
 * this many bytes, because all values must fit into the first message on a connection.
 */
const valueBytesMax = 80;

/** Picks out the flags that should have the same value on all nodes. */
export function sharedFlagsOf(values: Readonly<Record<string, string>>): SharedFlags {
  return Object.fromEntries(names.map((name) => [name, shortened(values[name])]));
}

function shortened(value: string): string {
  const bytes = Buffer.from(value);
  if (bytes.length <= valueBytesMax) return bytes.toString();
  const hash = createHash("sha256").update(bytes).digest("hex").slice(0, 8);
  return `${bytes.toString("utf8", 0, valueBytesMax - 16)}... (${hash})`;
}

const units: Record<string, Record<string, number>> = {
  duration: { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 },
  bytes: { GiB: 1024 ** 3, GB: 1e9, MiB: 1024 ** 2, MB: 1e6, KiB: 1024 },
};

/** Formats a flag's value as an operator would type it, such as `30d`. */
export function formatFlagValue(flag: string, value: string): string {
  if (value === "") return "not set";
  const kind = serverFlags.find(({ name }) => name === flag)?.kind ?? "text";
  const amount = Number(value);
  const unit = Object.entries(units[kind] ?? {}).find(([, size]) => amount > 0 && amount % size === 0);
  return unit === undefined ? value : `${amount / unit[1]}${unit[0]}`;
}
