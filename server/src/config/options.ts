// Resolves the server's settings into `ServerOptions`. A flag takes precedence over an environment variable, then comes
// the configuration file, and then the default. All invalid values are reported together.

import { existsSync } from "node:fs";
import type { BlockList } from "node:net";
import { type Clock, limitsOfLevel1, parseDurationWithDays, systemClock } from "@corvo/protocol";
import { NotUtf8 } from "@corvo/protocol/saved-text";
import type { Levels, LogClock, VirtualClock } from "@corvo/replica";
import { readNetworks } from "../util/addresses.js";
import { memoryBytes } from "../util/memory.js";
import { readSavedText } from "../util/saved-file.js";
import { parseYaml } from "../util/yaml.js";
import { type BackupOptions, resolveBackup, wrongBackup } from "./backup-flags.js";
import { type TlsFiles, tlsFiles, wrongTls } from "./certificates.js";
import {
  type Bind,
  type ClusterOptions,
  checkPeerAddress,
  clusterConflict,
  parseBind,
  parseKeys,
  parseServerUrl,
  resolveClusterOptions,
  splitList,
} from "./cluster-options.js";
import { readCodeqSettings, withStreams } from "./codeq/read-settings.js";
import type { CodeqSettings } from "./codeq/settings.js";
import { emptyValueText, isBlank, mayBeEmpty } from "./empty-values.js";
import { environmentName, type ServerFlag } from "./flag.js";
import { serverFlags } from "./flags.js";
import { type SharedFlags, sharedFlagsOf } from "./shared-flags.js";
import { resolveSso, wrongSso } from "./sso-flags.js";
import type { SsoSettings } from "./sso-settings.js";
import { type OtlpProtocol, tracesProtocol, tracesUrl, wrongTraces } from "./traces.js";

/** The server's settings with all defaults applied. Most fields are named after their flag, with the unit added. */
export interface ServerOptions {
  host: string;
  port: number;
  dataDir: string;
  nodeId: string;
  /** The number of shards across which the namespaces are spread. */
  shards: number;
  cluster: ClusterOptions;
  /** The settings of continuous backup, or undefined if it is off. */
  backup: BackupOptions | undefined;
  /** Whether the server runs in read-only mode (`--inspect`), in which it serves its data but changes nothing. */
  inspect: boolean;
  durable: boolean;
  logBackend: "segments" | "level";
  snapshotThresholdEntries: number;
  snapshotLogBytesMin: number;
  logSegmentBytes: number;
  archiveReserveBytes: number;
  pendingMax: number;
  /** The maximum number of fetches per queue that can wait to be written to the Raft log, or 0 for no limit. */
  fetchesInFlightMax: number;
  /** The maximum number of commands in one log entry. */
  entryCommandsMax: number;
  memoryBytesMax: number;
  payloadBytesMax: number;
  /** The same while a cluster is at engine level 1, whose nodes have another default. */
  level1PayloadBytesMax: number;
  /** Whether unknown fields and values in JSON are rejected instead of getting a warning. */
  strictRequests: boolean;
  /**
   * The values of the flags that should be equal on all nodes of a cluster. To read a flag that controls the deletion
   * of data, use `deletionSettings`, which combines the values of all nodes.
   */
  sharedFlags: SharedFlags;
  retentionIntervalMs: number;
  streamsOpenMax: number;
  framesInFlightMax: number;
  framesPerSecondMax: number;
  idleFetchSleepMs: number;
  connectionsMax: number;
  /**
   * The maximum number of open sockets for each of these uses: webhooks, notifications, connections from nodes that
   * have not authenticated yet, and connections to `--health-bind`. Except for the last, each shard counts separately.
   * No flag sets the limit, but it is reduced if the process has a low open file limit.
   */
  socketsPerUseMax: number;
  /** The files for TLS. Without them, connections are not encrypted. */
  tls: TlsFiles | undefined;
  /** The additional address that serves only health checks (`--health-bind`), if there is one. */
  healthBind: Bind | undefined;
  eventsKept: number;
  webhookAllowPrivate: boolean;
  webhookTimeoutMs: number;
  readView: boolean;
  compression: boolean;
  docs: boolean;
  shutdownTimeoutMs: number;
  /** The admin password, or an empty string if none is set. */
  adminPassword: string;
  sso: SsoSettings;
  /** Whether the server accepts remote clients, and not only local clients, while authentication is off. */
  insecureOpen: boolean;
  /** The origins that CORS allows, in the form in which browsers send them. `*` allows every origin. */
  corsOrigins: readonly string[];
  /** The networks of the trusted proxies, if there are any. */
  trustedProxies: BlockList | undefined;
  rateLimits: {
    enabled: boolean;
    readRps: number;
    readBurst: number;
    writeRps: number;
    writeBurst: number;
  };
  /** How often the time of each API key's last use is recorded. */
  keyUseIntervalMs: number;
  /**
   * The URL to which trace spans are posted. It is empty if spans are printed to stdout, and undefined if tracing is
   * off.
   */
  tracesUrl: string | undefined;
  tracesProtocol: OtlpProtocol | undefined;
  logLevel: "debug" | "info" | "warn" | "error";
  logFormat: "text" | "json";
  /** The settings of the codeQ-compatible API. */
  codeq: CodeqSettings;
  /** Messages to log once at start. */
  notices: string[];
  /** The source of all times and timers. There is no flag for it, and only tests replace the system's clock. */
  clock: Clock;
  /**
   * A manually advanced clock, set by `corvo dev --virtual-clock`. If it is present, the times of jobs, keys and
   * budgets come from it instead of `clock`.
   */
  virtualClock?: VirtualClock;
  /**
   * Stops a workflow's handler whenever one of its steps has got an outcome, so that it has to replay its history. This
   * exposes side effects outside of steps. `corvo dev --force-replay` sets it.
   */
  forceReplay?: boolean;
  /** `corvo dev` sets this. Such a server needs neither backups nor durable writes. */
  isForDevelopment?: boolean;
  /**
   * Replaces the clock that gives Raft log entries their timestamps. `corvo dev --seed` uses it to run sample jobs in
   * the past.
   */
  logClock?: LogClock & { readonly isInPast?: boolean };
  /**
   * Overrides the engine levels (versions of the state machine's behaviour) that this server supports, so that a test
   * can act as a later version of Corvo. No flag sets it.
   */
  levels?: Levels;
  /**
   * The threshold for detecting that the server has stalled, in milliseconds. While jobs are running, the leader writes
   * a log entry at least once a second, so a gap longer than this counts as a stall. Job leases are then extended to
   * make up for the stall. Tests that move the clock in long steps set this to infinity.
   */
  pauseMsMin?: number;
}

/**
 * Reports invalid settings, with one line per setting. Each line names the flag. If the value did not come from the
 * command line, the line also names its source.
 */
export class OptionError extends Error {
  constructor(
    readonly flag: string,
    message: string,
    /** The errors for any further invalid settings, which are reported together with this error. */
    others: readonly OptionError[] = [],
  ) {
    super([`--${flag}: ${message}`, ...others.map((other) => other.message)].join("\n"));
    this.name = "OptionError";
  }
}

/** The values that were given on the command line, by flag name. */
export type GivenFlags = Readonly<Record<string, string | boolean | undefined>>;

/**
 * Builds the server's options. Flags take precedence over environment variables, followed by the configuration file
 * (`--config` or `CORVO_CONFIG`) and then the defaults. Throws a single `OptionError` that lists all invalid values.
 */
export function resolveServerOptions(
  given: GivenFlags,
  env: Readonly<Record<string, string | undefined>>,
): ServerOptions {
  const { settings: codeq, flags: ofCodeq, notices } = readCodeqSettings(env);
  const { values, named, ignored } = readValues(given, env, ofCodeq);
  notices.push(...ignored);
  const int = (name: string): number => Number(values[name]);
  const positive = (name: string, otherwise: number): number => (int(name) > 0 ? int(name) : otherwise);
  const store = values["raft-store"];
  if (store !== "segments" && store !== "level") notices.push(`--raft-store ${store} is an alias of segments`);
  if (values.inspect === "true") notices.push("--inspect makes this server read-only, and turns continuous backup off");
  // This is no error, because the shell in which someone has just restored a backup has the key.
  else if (values["backup-key"] !== "" && values["backup-url"] === "")
    notices.push("a backup key is set, but continuous backup is off; add --backup-url to turn it on");
  return {
    ...parseBind(values.bind),
    dataDir: values["data-dir"],
    nodeId: values["node-id"],
    shards: int("raft-shards"),
    cluster: resolveClusterOptions(values, named, env),
    backup: resolveBackup(values, env),
    inspect: values.inspect === "true",
    durable: values.durable === "true",
    logBackend: store === "level" ? "level" : "segments",
    snapshotThresholdEntries: int("snapshot-threshold"),
    // If the user sets `--snapshot-threshold` but not `--snapshot-log-min`, no minimum log size applies. The number of
    // log entries alone then decides when a snapshot is taken.
    snapshotLogBytesMin:
      named.has("snapshot-threshold") && !named.has("snapshot-log-min") ? 0 : int("snapshot-log-min"),
    logSegmentBytes: int("log-segment-size"),
    archiveReserveBytes: int("archive-reserve"),
    pendingMax: int("raft-max-pending"),
    fetchesInFlightMax: int("raft-max-fetch-inflight"),
    entryCommandsMax: values["apply-multi-mode"] === "individual" ? 1 : Number.POSITIVE_INFINITY,
    memoryBytesMax: int("max-memory") || Math.floor(memoryBytes() / 2),
    payloadBytesMax: int("max-payload-size"),
    level1PayloadBytesMax: named.has("max-payload-size") ? int("max-payload-size") : limitsOfLevel1.payloadBytesMax,
    strictRequests: values["strict-requests"] === "true",
    // An unset --retention or --backup-retention is passed on as an empty value instead of its default. Leaving out the
    // flag must never shorten the retention period that is stored with the data.
    sharedFlags: sharedFlagsOf({
      ...values,
      retention: named.has("retention") ? values.retention : "",
      "backup-retention": named.has("backup-retention") ? values["backup-retention"] : "",
    }),
    retentionIntervalMs: int("retention-interval"),
    streamsOpenMax: int("stream-max-open"),
    framesInFlightMax: int("stream-max-inflight"),
    framesPerSecondMax: int("stream-max-fps"),
    idleFetchSleepMs: int("idle-fetch-sleep"),
    connectionsMax: int("max-connections"),
    socketsPerUseMax: 256,
    tls: tlsFiles(values),
    healthBind: values["health-bind"] === "" ? undefined : parseBind(values["health-bind"]),
    eventsKept: int("events-kept"),
    webhookAllowPrivate: values["webhook-allow-private"] === "true",
    webhookTimeoutMs: int("webhook-timeout"),
    readView: values["read-view"] === "true" && values["sqlite-mirror"] === "true",
    compression: values["no-compression"] === "false",
    docs: values["docs-enabled"] === "true",
    shutdownTimeoutMs: int("shutdown-timeout"),
    keyUseIntervalMs: 30_000,
    clock: systemClock,
    adminPassword: values["admin-password"].trim(),
    sso: resolveSso(values),
    insecureOpen: values["insecure-open"] === "true",
    corsOrigins: readOrigins(values["cors-origins"]),
    trustedProxies: values["trusted-proxies"].trim() === "" ? undefined : readNetworks(values["trusted-proxies"]),
    rateLimits: {
      enabled: named.has("rate-limit-enabled")
        ? values["rate-limit-enabled"] === "true"
        : [...named].some((name) => name.startsWith("rate-limit-")),
      readRps: positive("rate-limit-read-rps", 2000),
      readBurst: positive("rate-limit-read-burst", 4000),
      writeRps: positive("rate-limit-write-rps", 1000),
      writeBurst: positive("rate-limit-write-burst", 2000),
    },
    tracesUrl: tracesUrl(values, env),
    tracesProtocol: tracesProtocol(env),
    logLevel: values["log-level"] as ServerOptions["logLevel"],
    logFormat: values["log-format"] as ServerOptions["logFormat"],
    codeq: withStreams(codeq, parseBind(values.bind)),
    notices: [...new Set(notices)],
  };
}

interface ReadValues {
  /** The normalized value of every flag, by its name. */
  values: Record<string, string>;
  /** The names of the flags that the user has set. */
  named: Set<string>;
  /** A notice for each flag that was set but has no effect. */
  ignored: string[];
}

/** Reads and checks the values of all flags. Throws one OptionError with all that are invalid. */
function readValues(
  given: GivenFlags,
  env: Readonly<Record<string, string | undefined>>,
  ofCodeq: ReadonlyMap<string, string>,
): ReadValues {
  const path = typeof given.config === "string" ? given.config : env.CORVO_CONFIG;
  if (path === "")
    throw new OptionError("config", emptyValueText + (given.config === "" ? "" : " (from CORVO_CONFIG)"));
  const file = readConfigFile(path);
  const ignored: string[] = [];
  const wrong: [flag: string, why: string][] = [];
  const values: Record<string, string> = {};
  const named = new Set<string>();
  const empty: [flag: ServerFlag, source: string][] = [];
  for (const flag of serverFlags) {
    const [raw, source, isGiven] = rawValue(flag, given, env, file, path, ofCodeq);
    if (isGiven) named.add(flag.name);
    if (isGiven && isBlank(raw)) empty.push([flag, source]);
    if (!isGiven && env[environmentName(flag)] === "") empty.push([flag, ` (from ${environmentName(flag)})`]);
    if (raw !== flag.default && flag.ignored)
      ignored.push(`--${flag.name} is accepted and has no effect: ${flag.ignored}`);
    try {
      values[flag.name] = readValue(flag, raw);
    } catch (cause) {
      wrong.push([flag.name, `${(cause as Error).message}${source}`]);
    }
  }
  const conflict = wrong.length === 0 ? clusterConflict(values, named) : undefined;
  if (conflict !== undefined) wrong.push(conflict);
  if (wrong.length === 0) wrong.push(...wrongMemory(values), ...wrongBackup(values, named));
  wrong.push(...wrongTls(values), ...wrongTraces(values, env));
  // LevelDB syncs with fsync, which leaves the data in the drive's cache on macOS.
  if (values["raft-store"] === "level" && process.platform === "darwin")
    wrong.push(["raft-store", "level is not supported on macOS, where a power cut could damage its log; use segments"]);
  if (wrong.length === 0) wrong.push(...wrongSso(values));
  const hasValue = (name: string): boolean => named.has(name) && !empty.some(([flag]) => flag.name === name);
  for (const [flag, source] of empty)
    if (!mayBeEmpty(flag, hasValue) && !wrong.some(([name]) => name === flag.name))
      wrong.push([flag.name, emptyValueText + source]);
  if (wrong.length > 0) {
    const [[flag, why], ...others] = wrong;
    throw new OptionError(
      flag,
      why,
      others.map((other) => new OptionError(...other)),
    );
  }
  return { values, named, ignored };
}

/**
 * The lowest allowed `--max-memory` per shard, in MiB. A shard allocates memory for its tables in large pages, and
 * those pages still count towards the limit after all jobs have finished.
 */
const shardMemoryMiBMin = 12;

/**
 * Returns an error if `--max-memory` is too low for the number of shards. Each shard allocates memory for its first job
 * and never frees it. With too low a limit, that alone could make the server reject new jobs forever.
 */
function wrongMemory(values: Record<string, string>): [flag: string, why: string][] {
  const bytes = Number(values["max-memory"]);
  const minMiB = shardMemoryMiBMin * Number(values["raft-shards"]);
  if (bytes === 0 || bytes >= minMiB * 1024 ** 2) return [];
  const why = `${bytes} bytes is too little, because each shard needs ${shardMemoryMiBMin}MiB even for a few jobs; use at least ${minMiB}MiB, or 0 for half of the machine's memory`;
  return [["max-memory", why]];
}

/**
 * Returns a flag's value from the source with the highest precedence. `source` names that source for error messages,
 * and is empty for the command line.
 */
function rawValue(
  flag: ServerFlag,
  given: GivenFlags,
  env: Readonly<Record<string, string | undefined>>,
  file: Map<string, string>,
  path: string | undefined,
  ofCodeq: ReadonlyMap<string, string>,
): [raw: string, source: string, isGiven: boolean] {
  const fromFlag = given[flag.name];
  const name = environmentName(flag);
  const fromEnv = env[name];
  // As in Corvo 0.3, an empty --admin-password does not replace the password in the environment.
  const keepsPassword = flag.name === "admin-password" && fromFlag === "" && fromEnv;
  if (fromFlag !== undefined && !keepsPassword) return [String(fromFlag), "", true];
  if (fromEnv !== undefined && fromEnv !== "") return [fromEnv, ` (from ${name})`, true];
  const fromFile = file.get(flag.name);
  if (fromFile !== undefined) return [fromFile, ` (from ${path})`, true];
  const old = ofCodeq.get(flag.name);
  return old !== undefined ? [old, " (from codeQ's settings)", true] : [flag.default, "", false];
}

/**
 * Validates a value and returns it as text, with durations in milliseconds and sizes in bytes. Throws a readable error
 * if it is invalid.
 */
function readValue(flag: ServerFlag, raw: string): string {
  if (flag.kind === "duration" && raw === "" && flag.default === "") return "";
  const value =
    flag.kind === "text" ? readText(flag, raw) : flag.kind === "bool" ? readBool(raw) : String(readNumber(flag, raw));
  if (flag.oneOf && !flag.oneOf.includes(value))
    throw new Error(`"${raw}" is not supported; use one of ${flag.oneOf.join(", ")}`);
  return value;
}

function readText(flag: ServerFlag, raw: string): string {
  if (flag.name === "bind" || flag.name === "raft-bind") parseBind(raw);
  if (flag.name === "raft-bind" && parseBind(raw).port === 0)
    throw new Error("needs a fixed port instead of 0, so that the other nodes can connect to it");
  if (flag.name === "health-bind" && raw !== "" && parseBind(raw).port === 0)
    throw new Error("needs a fixed port instead of 0, so that health checks can connect to it");
  if (flag.name === "raft-advertise" && raw !== "") checkPeerAddress(raw);
  if (flag.name === "advertise" && raw !== "") parseServerUrl(raw);
  if (flag.name === "discover" && raw !== "" && raw !== "dns") throw new Error(`"${raw}" is not supported; use dns`);
  if (flag.name === "join") splitList(raw).forEach(parseServerUrl);
  if (flag.name === "cluster-key") parseKeys(raw);
  if (flag.name === "node-id" && !/^[A-Za-z0-9][A-Za-z0-9.-]{0,63}$/.test(raw))
    throw new Error(
      `"${raw}" is not a valid name; use 1 to 64 letters, digits, dots or dashes, starting with a letter or digit`,
    );
  if (flag.name === "cors-origins") readOrigins(raw);
  if (flag.name === "trusted-proxies") readNetworks(raw);
  return raw;
}

/**
 * Parses origins like `https://app.example.com`, separated by commas. A path after the origin is an error, because it
 * would have no effect.
 */
function readOrigins(text: string): string[] {
  return splitList(text).map((one) => {
    if (one === "*") return one;
    const origin = URL.canParse(one) ? new URL(one).origin : "null";
    if (origin === "null" || one.replace(/\/$/, "").toLowerCase() !== origin)
      throw new Error(
        `"${one}" is not a valid origin; use a scheme and a host without a path, such as https://app.example.com`,
      );
    return origin;
  });
}

function readBool(raw: string): string {
  if (raw === "") throw new Error(emptyValueText);
  if (raw === "true" || raw === "1") return "true";
  if (raw === "false" || raw === "0") return "false";
  throw new Error(`"${raw}" is not valid; use true or false`);
}

const examples: Record<string, string> = {
  duration: "a duration like 500ms, 30s or 1h30m",
  bytes: "a size like 262144, 256KiB or 4GiB",
  int: "a whole number",
};

function readNumber(flag: ServerFlag, raw: string): number {
  const value =
    flag.kind === "int" ? readInt(raw) : flag.kind === "bytes" ? readBytes(raw) : parseDurationWithDays(raw);
  if (value === undefined || Number.isNaN(value)) throw new Error(`"${raw}" is not ${examples[flag.kind]}`);
  const unit = flag.kind === "duration" ? " ms" : flag.kind === "bytes" ? " bytes" : "";
  if (flag.min !== undefined && value < flag.min) throw new Error(`must be at least ${flag.min}${unit}, but is ${raw}`);
  if (flag.max !== undefined && value > flag.max) throw new Error(`must be at most ${flag.max}${unit}, but is ${raw}`);
  return value;
}

function readInt(raw: string): number | undefined {
  return /^-?\d{1,15}$/.test(raw) ? Number(raw) : undefined;
}

function readBytes(raw: string): number | undefined {
  const match = /^(\d{1,15})\s*(B|KiB|MiB|GiB|KB|MB|GB)?$/.exec(raw);
  if (!match) return undefined;
  const units: Record<string, number> = {
    B: 1,
    KiB: 1024,
    MiB: 1024 ** 2,
    GiB: 1024 ** 3,
    KB: 1000,
    MB: 1000 ** 2,
    GB: 1000 ** 3,
  };
  return Number(match[1]) * (units[match[2] ?? "B"] ?? 1);
}

function readConfigFile(path: string | undefined): Map<string, string> {
  const values = new Map<string, string>();
  if (path === undefined) return values;
  if (!existsSync(path)) throw new OptionError("config", `file "${path}" does not exist`);
  let text: string;
  try {
    text = readSavedText(path);
  } catch (cause) {
    if (cause instanceof NotUtf8) throw new OptionError("config", cause.message);
    throw new OptionError("config", `"${path}" cannot be read: ${(cause as Error).message}`);
  }
  let parsed: unknown;
  try {
    parsed = parseYaml(text);
  } catch (cause) {
    throw new OptionError("config", `"${path}" is not valid YAML: ${(cause as Error).message.split("\n")[0]}`);
  }
  if (parsed === null) return values;
  if (typeof parsed !== "object" || Array.isArray(parsed))
    throw new OptionError(
      "config",
      `"${path}" must be a YAML mapping of flag names to values, such as "retention: 720h"`,
    );
  // In this schema every value is text, so a password such as 0012 stays as it was typed.
  const typed = parseYaml(text, { schema: "failsafe" }) as Record<string, string>;
  for (const [key, value] of Object.entries(parsed)) {
    const name = key.replaceAll("_", "-");
    const flag = serverFlags.find((one) => one.name === name);
    if (flag === undefined) throw new OptionError("config", `"${path}" has an unknown setting "${key}"`);
    if (value === null)
      throw new OptionError("config", `"${key}" in "${path}" has no value; give it one, or remove it`);
    if (typeof value !== "string" && typeof value !== "number" && typeof value !== "boolean")
      throw new OptionError("config", `"${key}" in "${path}" must be a single value, not a list or a mapping`);
    values.set(name, flag.kind === "text" ? typed[key] : String(value));
  }
  return values;
}
