import { accessFlags } from "./access-flags.js";
import { clusterFlags } from "./cluster-flags.js";
import type { ServerFlag } from "./flag.js";
import { ssoFlags } from "./sso-flags.js";

const mib = 1024 * 1024;

/** All settings in the order of the help text, with the names and defaults of spec/cli.md §7. */
export const serverFlags: readonly ServerFlag[] = [
  {
    name: "bind",
    kind: "text",
    default: ":8080",
    description: "address for HTTP and RPC, host:port or :port; port 0 selects a free one",
  },
  {
    name: "tls-cert",
    kind: "text",
    default: "",
    description:
      "file with the certificate chain of --bind, in PEM; clients then use https. The files of all three --tls flags are read again when they change",
  },
  { name: "tls-key", kind: "text", default: "", description: "file with the private key of --tls-cert, in PEM" },
  {
    name: "tls-client-ca",
    kind: "text",
    default: "",
    description:
      "file with authorities in PEM; only clients with a certificate of one of them can connect, in addition to their key",
  },
  { name: "data-dir", kind: "text", default: "data", description: "where everything is stored" },
  {
    name: "node-id",
    kind: "text",
    default: "node-1",
    description: "name of this node, 1 to 64 letters, digits, dots, dashes; cannot be changed later",
  },
  {
    name: "durable",
    kind: "bool",
    default: "true",
    description:
      "sync every write to disk before responding; false is faster, but a power failure loses the last writes",
  },
  {
    name: "raft-store",
    kind: "text",
    default: "segments",
    description: "log backend: segments or level; bolt, badger and pebble mean segments",
    oneOf: ["segments", "level", "bolt", "badger", "pebble"],
  },
  {
    name: "snapshot-threshold",
    kind: "int",
    default: "4096",
    min: 1,
    max: 1_000_000_000,
    description:
      "log entries between two snapshots; if not set, large states are saved less often: see --snapshot-log-min",
  },
  {
    name: "snapshot-log-min",
    kind: "bytes",
    default: "8MiB",
    min: 0,
    description:
      "log size since the last snapshot at which the next one is written, if it exceeds the size of the state, or after a minute; 0, or --snapshot-threshold alone: only the number of entries counts",
  },
  {
    name: "read-view",
    kind: "bool",
    default: "true",
    description: "keep the read view, an SQLite database for searches; without it, searches are rejected",
  },
  {
    name: "sqlite-mirror",
    kind: "bool",
    default: "true",
    description: "alias of --read-view",
  },
  {
    name: "log-segment-size",
    kind: "bytes",
    default: "64MiB",
    min: 65_536,
    max: 1024 * mib,
    description: "size of a log segment; two are reserved for a full disk",
  },
  {
    name: "archive-reserve",
    kind: "bytes",
    default: "64MiB",
    min: 65_536,
    max: 1024 * mib,
    description: "disk space that each shard reserves for jobs that finish while the disk is full",
  },
  {
    name: "raft-max-pending",
    kind: "int",
    default: "16384",
    min: 16,
    max: 10_000_000,
    description: "maximum number of commands waiting for the log; more are rejected as overload",
  },
  {
    name: "max-memory",
    kind: "bytes",
    default: "0",
    min: 0,
    description:
      "memory for live jobs, for example 4GiB; 0: half of the memory of the machine or container; above it, new jobs are rejected",
  },
  {
    name: "max-payload-size",
    kind: "bytes",
    default: "262144",
    min: 0,
    max: 12 * mib,
    description: "maximum payload in bytes; 0: only the message limit of 16 MiB applies",
  },
  {
    name: "strict-requests",
    kind: "bool",
    default: "false",
    description:
      "reject REST requests with unknown fields or values, as corvo dev does; false: ignore them, and list them in the header Corvo-Warning",
  },
  { name: "retention", kind: "duration", default: "168h", min: 1000, description: "how long finished jobs are kept" },
  {
    name: "retention-interval",
    kind: "duration",
    default: "1h",
    min: 1000,
    description: "how often finished jobs are purged; a short --retention is checked ten times within its length",
  },
  {
    name: "stream-max-open",
    kind: "int",
    default: "4096",
    min: 0,
    max: 1_000_000,
    description: "maximum number of open lifecycle streams; 0: no limit",
  },
  {
    name: "stream-max-inflight",
    kind: "int",
    default: "2048",
    min: 1,
    max: 1_000_000,
    description: "maximum number of frames in progress; others wait",
  },
  {
    name: "stream-max-fps",
    kind: "int",
    default: "0",
    min: 0,
    max: 1_000_000,
    description: "maximum number of frames per second and stream; 0: no limit",
  },
  {
    name: "idle-fetch-sleep",
    kind: "duration",
    default: "100ms",
    min: 0,
    max: 60_000,
    description: "how long a stream's fetch waits for a job; a new job ends the wait",
  },
  {
    name: "max-connections",
    kind: "int",
    default: "10000",
    min: 1,
    max: 1_000_000,
    description: "maximum number of client connections",
  },
  {
    name: "events-kept",
    kind: "int",
    default: "65536",
    min: 1024,
    max: 10_000_000,
    description: "number of events kept in memory for Subscribe",
  },
  {
    name: "webhook-allow-private",
    kind: "bool",
    default: "false",
    description: "allow webhooks to this machine and to private networks",
  },
  {
    name: "webhook-timeout",
    kind: "duration",
    default: "10s",
    min: 1,
    max: 600_000,
    description: "timeout for an attempt to deliver a webhook",
  },
  { name: "no-compression", kind: "bool", default: "true", description: "turn off gzip for RPC" },
  { name: "docs-enabled", kind: "bool", default: "true", description: "serve /docs and /openapi.json" },
  {
    name: "shutdown-timeout",
    kind: "duration",
    default: "500ms",
    min: 0,
    max: 600_000,
    description: "how long running requests may continue after SIGTERM",
  },
  {
    name: "log-level",
    kind: "text",
    default: "info",
    description: "debug, info, warn or error",
    oneOf: ["debug", "info", "warn", "error"],
  },
  {
    name: "otel-enabled",
    kind: "bool",
    default: "false",
    description: "export OpenTelemetry traces; implied by an endpoint",
  },
  {
    name: "otel-endpoint",
    kind: "text",
    default: "",
    description:
      "OTLP/HTTP collector, host:port or a URL, like OTEL_EXPORTER_OTLP_ENDPOINT; without one, spans are written to stdout as lines of JSON",
  },
  {
    name: "log-format",
    kind: "text",
    default: "text",
    description: "text (key=value) or json",
    oneOf: ["text", "json"],
  },
  ...clusterFlags,
  {
    name: "apply-multi-mode",
    kind: "text",
    default: "grouped",
    description:
      "grouped or indexed: concurrent commands share a log entry; individual: one entry per command, which is slower",
    oneOf: ["grouped", "indexed", "individual"],
  },
  {
    name: "raft-max-fetch-inflight",
    kind: "int",
    default: "0",
    min: 0,
    description: "maximum number of fetches per queue in the log; more are rejected as OVERLOADED; 0: no limit",
  },
  {
    name: "fetch-poll-interval",
    kind: "duration",
    default: "100ms",
    min: 1,
    description: "how often a waiting fetch looks for a job",
    ignored: "a waiting fetch gets a new job at once",
  },
  ...accessFlags,
  ...ssoFlags,
  { name: "license-key", kind: "text", default: "", description: "licence", ignored: "all features are free" },
  {
    name: "license-public-key",
    kind: "text",
    default: "",
    description: "key of the licence",
    ignored: "all features are free",
  },
];
