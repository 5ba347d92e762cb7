// Lists all settings of the server with their defaults and help texts. The help and the configuration reference are
// generated from this list.
import { accessFlags } from "./access-flags.js";
import { backupFlags } from "./backup-flags.js";
import { clusterFlags } from "./cluster-flags.js";
import type { ServerFlag } from "./flag.js";
import { ssoFlags } from "./sso-flags.js";

const mib = 1024 * 1024;

/** All settings in the order of the help text. */
export const serverFlags: readonly ServerFlag[] = [
  {
    name: "bind",
    kind: "text",
    default: ":8080",
    description:
      "Address on which the server listens for REST, RPC and dashboard requests, as host:port or :port. Use port 0 to pick a free port.",
  },
  {
    name: "tls-cert",
    kind: "text",
    default: "",
    description:
      "Path to a PEM file with the server's certificate chain. Setting it turns on HTTPS for --bind. Corvo reloads the certificate, key and CA files when they change.",
  },
  {
    name: "tls-key",
    kind: "text",
    default: "",
    description: "Path to a PEM file with the private key for --tls-cert.",
  },
  {
    name: "tls-client-ca",
    kind: "text",
    default: "",
    description:
      "Path to a PEM file with certificate authorities for mutual TLS. Clients must then present a certificate signed by one of these authorities, in addition to their API key.",
  },
  {
    name: "health-bind",
    kind: "text",
    default: "",
    description:
      "Additional address that serves only /livez and /readyz, always without TLS, as host:port or :port. Use it with --tls-client-ca if your health checks cannot present a certificate.",
  },
  {
    name: "data-dir",
    kind: "text",
    default: "data",
    description: "Directory in which the server stores all of its data. It is created if it does not exist.",
  },
  {
    name: "node-id",
    kind: "text",
    default: "node-1",
    description:
      "Name of this node, which must be unique in its cluster. Use 1 to 64 letters, digits, dots or dashes. You cannot change it later.",
  },
  {
    name: "durable",
    kind: "bool",
    default: "true",
    description:
      "Sync every write to disk before responding. Setting this to false is faster, but a power failure can then lose the most recent writes.",
  },
  {
    name: "raft-store",
    kind: "text",
    default: "segments",
    description:
      "Storage backend for the Raft log: segments (Corvo's own files) or level (LevelDB, which is not supported on macOS). The values bolt, badger and pebble are aliases for segments.",
    oneOf: ["segments", "level", "bolt", "badger", "pebble"],
  },
  {
    name: "snapshot-threshold",
    kind: "int",
    default: "4096",
    min: 1,
    max: 1_000_000_000,
    description:
      "Number of log entries after which Corvo writes a snapshot. Snapshots keep restarts fast and let Corvo delete old log files. If you leave this flag unset, Corvo also considers the size of the entries, so that it does not write large snapshots too often. With the flag unset, Corvo can also write a snapshot after fewer than 4096 entries if they total 64MiB.",
  },
  {
    name: "snapshot-log-min",
    hidden: true,
    kind: "bytes",
    default: "8MiB",
    min: 0,
    description:
      "Minimum growth of the log between two snapshots, which keeps Corvo from writing large snapshots too often. If the data in memory is larger than this value, its size is the minimum instead. Payloads of 1 KiB or more count with a quarter of their size. The minimum no longer applies once the last snapshot is a minute old. Use 0 to rely only on --snapshot-threshold.",
  },
  {
    name: "read-view",
    kind: "bool",
    default: "true",
    description:
      "Maintain the search index, an SQLite database that is used to search and list jobs. If you set this to false, searches are rejected.",
  },
  {
    name: "sqlite-mirror",
    kind: "bool",
    default: "true",
    description: "Another name for --read-view.",
  },
  {
    name: "log-segment-size",
    hidden: true,
    kind: "bytes",
    default: "24MiB",
    min: 65_536,
    max: 1024 * mib,
    description:
      "Size of a new Raft log file. Under heavy load, a file grows to up to six times this size. Corvo reserves space for two extra files, so that workers can still finish jobs when the disk is full.",
  },
  {
    name: "archive-reserve",
    hidden: true,
    kind: "bytes",
    default: "16MiB",
    min: 65_536,
    max: 1024 * mib,
    description: "Disk space that each shard reserves for storing jobs that finish while the disk is full.",
  },
  {
    name: "raft-max-pending",
    kind: "int",
    default: "16384",
    min: 16,
    max: 10_000_000,
    description:
      "Maximum number of write commands that can wait to be written to the log. Further requests are rejected with OVERLOADED.",
  },
  {
    name: "max-memory",
    kind: "bytes",
    default: "0",
    min: 0,
    description:
      "Memory limit for unfinished jobs, such as 4GiB. Payloads, checkpoints and results of 1 KiB or more stay on disk and do not count. New jobs are rejected near the limit, and accepted ones may exceed it by a third in order to finish. The minimum is 12MiB for each shard, and 0 means half of the machine's or container's memory.",
  },
  {
    name: "max-payload-size",
    kind: "bytes",
    default: "4000000",
    min: 0,
    max: 16_000_000, // The rest of a request of 16 MiB is for the job's options.
    description:
      "Maximum size of a payload, a result, a checkpoint, a step's result or a signal, in bytes or with a unit such as 1MiB. You can raise it to 16MB. With 0, only the request size limit of 16 MiB applies.",
  },
  {
    name: "strict-requests",
    kind: "bool",
    default: "false",
    description:
      "Reject JSON requests that contain unknown fields or values, as corvo dev does. If this is false, Corvo ignores them and lists them in the Corvo-Warning response header. Requests that create jobs and administrative methods always reject unknown fields.",
  },
  {
    name: "retention",
    kind: "duration",
    default: "168h",
    min: 1000,
    description:
      "How long finished jobs, batches and chains are kept before they are deleted, such as 24h. The next three flags and a queue's own retention override it for jobs. If you remove this flag, Corvo uses the flag's last value or the default, whichever is longer.",
  },
  ...["completed", "dead", "cancelled"].map(
    (state): ServerFlag => ({
      name: `retention-${state}`,
      kind: "duration",
      default: "",
      min: 0,
      description: `How long ${state} jobs are kept, unless their queue has its own setting. If this is not set, --retention applies. If you set this flag to a longer period than --retention and later remove the flag, ${state} jobs are still kept for that longer period.`,
    }),
  ),
  {
    name: "retention-max-bytes",
    kind: "bytes",
    default: "0",
    min: 0,
    description:
      "Most disk space that all finished jobs together may use on a node, such as 50GiB. Above it, the oldest completed jobs are deleted early, then cancelled ones, and dead ones last. 0 means no limit.",
  },
  {
    name: "retention-interval",
    kind: "duration",
    default: "1h",
    min: 1000,
    description:
      "How often Corvo deletes batches and chains that are older than --retention. The interval is never longer than a tenth of --retention, even if you set a higher value. This flag does not affect finished jobs, whose retention Corvo checks every second.",
  },
  {
    name: "erase-within",
    kind: "duration",
    default: "1h",
    min: 1000,
    description:
      "Time within which a deleted or expired job is erased from all files of every running node. Erasing begins when half of this time has passed since a deletion. Each erasure writes two snapshots and rewrites the affected files, so a shorter time causes more disk writes.",
  },
  {
    name: "stream-max-open",
    kind: "int",
    default: "4096",
    min: 0,
    max: 1_000_000,
    description:
      "Maximum number of open streaming connections, which the SDKs use to enqueue, fetch and acknowledge jobs. 0 means no limit.",
  },
  {
    name: "stream-max-inflight",
    kind: "int",
    default: "2048",
    min: 1,
    max: 1_000_000,
    description:
      "Maximum number of requests from the SDKs' streaming connections that the server processes at once. Each request is a batch of enqueues, fetches and acknowledgements. Further requests wait their turn.",
  },
  {
    name: "stream-max-fps",
    kind: "int",
    default: "0",
    min: 0,
    max: 1_000_000,
    description: "Maximum number of requests per second on each of the SDKs' streaming connections. 0 means no limit.",
  },
  {
    name: "idle-fetch-sleep",
    kind: "duration",
    default: "100ms",
    min: 0,
    max: 60_000,
    description:
      "How long a fetch on a streaming connection waits when no job is available. The fetch returns as soon as a job arrives.",
  },
  {
    name: "max-connections",
    kind: "int",
    default: "10000",
    min: 1,
    max: 1_000_000,
    description: "Maximum number of open client connections.",
  },
  {
    name: "events-kept",
    kind: "int",
    default: "65536",
    min: 1024,
    max: 10_000_000,
    description: "Number of recent events kept in memory, so that subscribers can catch up after they reconnect.",
  },
  {
    name: "webhook-allow-private",
    kind: "bool",
    default: "false",
    description:
      "Allow webhooks to loopback and private network addresses. They are blocked by default, so that API users cannot reach your internal services through Corvo.",
  },
  {
    name: "webhook-timeout",
    kind: "duration",
    default: "10s",
    min: 1,
    max: 600_000,
    description: "How long to wait for a webhook endpoint to respond before the delivery attempt fails.",
  },
  {
    name: "no-compression",
    kind: "bool",
    default: "true",
    description: "Turn off gzip compression for RPC. Use --no-compression=false to turn compression on.",
  },
  {
    name: "docs-enabled",
    kind: "bool",
    default: "true",
    description:
      "Serve the API reference at /docs, the OpenAPI description at /openapi.json, and the protos at /protos.binpb.",
  },
  {
    name: "shutdown-timeout",
    kind: "duration",
    default: "500ms",
    min: 0,
    max: 600_000,
    description: "How long the server waits for running requests to finish after it receives SIGTERM.",
  },
  {
    name: "log-level",
    kind: "text",
    default: "info",
    description: "Lowest level of messages to log: debug, info, warn or error. The debug level logs every request.",
    oneOf: ["debug", "info", "warn", "error"],
  },
  {
    name: "otel-enabled",
    kind: "bool",
    default: "false",
    description: "Export OpenTelemetry traces. Setting --otel-endpoint also turns this on.",
  },
  {
    name: "otel-endpoint",
    kind: "text",
    default: "",
    description:
      "Address of the OTLP/HTTP collector that receives traces, as host:port or a URL. You can also set OTEL_EXPORTER_OTLP_ENDPOINT. If tracing is on without an endpoint, spans are written to stdout as JSON lines.",
  },
  {
    name: "log-format",
    kind: "text",
    default: "text",
    description: "Format of log lines: text (key=value pairs) or json.",
    oneOf: ["text", "json"],
  },
  ...clusterFlags,
  {
    name: "apply-multi-mode",
    kind: "text",
    default: "grouped",
    description:
      "Whether concurrent writes are batched in the Raft log. With the value grouped or indexed, they share one log entry. With the value individual, each write gets its own entry, which is slower.",
    oneOf: ["grouped", "indexed", "individual"],
  },
  {
    name: "raft-max-fetch-inflight",
    kind: "int",
    default: "0",
    min: 0,
    description:
      "Maximum number of fetches per queue that can wait to be written to the log. Further fetches are rejected with OVERLOADED. 0 means no limit.",
  },
  {
    name: "fetch-poll-interval",
    kind: "duration",
    default: "100ms",
    min: 1,
    description: "How often a waiting fetch checks for new jobs.",
    ignored: "waiting fetches receive new jobs immediately, without polling",
  },
  ...backupFlags,
  ...accessFlags,
  ...ssoFlags,
  { name: "license-key", kind: "text", default: "", description: "License key.", ignored: "all features are free" },
  {
    name: "license-public-key",
    kind: "text",
    default: "",
    description: "Public key for verifying the license.",
    ignored: "all features are free",
  },
];
