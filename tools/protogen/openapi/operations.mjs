// Describes the routes that have no rpc in the protos: health probes, metrics, backup and restore.

import { jobStateNames } from "../../../packages/engine/src/core/tables/job-table.ts";

const state = `(?:${jobStateNames.filter((name) => name !== "").join("|")})?`;

const json = (description, example) => ({
  description,
  content: { "application/json": { schema: { type: "object" }, example } },
});
const get = (operationId, summary, responses) => ({
  get: { operationId, tags: ["Operations"], summary, security: [{}], responses },
});
const notReady = json("The node is not ready to serve requests.", {
  error: "the server is starting or stopping",
  code: "UNHEALTHY",
});

export const operations = {
  "/healthz": get("healthz", "Reports that the server is running, and whether it is the leader.", {
    200: json("The server is running.", { status: "ok", raft_state: "Leader", leader: true }),
  }),
  "/livez": get("livez", "The liveness probe. If it fails, restart the server.", {
    200: json("The server is running.", { status: "ok" }),
  }),
  "/readyz": get("readyz", "The readiness probe. It succeeds when this node can serve requests.", {
    200: json("The node is ready.", { status: "ok" }),
    503: notReady,
  }),
  "/api/v1/metrics": get("metrics", "Returns metrics in the Prometheus text format.", {
    200: { description: "The metrics.", content: { "text/plain": { schema: { type: "string" } } } },
  }),
  "/api/v1/debug/runtime": get(
    "debugRuntime",
    "Returns the memory use, garbage collection pauses and CPU time of the server process.",
    {
      200: json("The measurements, as integers.", {
        goroutines: 0,
        gomaxprocs: 1,
        heap_inuse_bytes: 31_000_000,
        stack_inuse_bytes: 0,
        gc_pause_p99_ns: 1_200_000,
        cpu_user_ns: 900_000_000,
        cpu_sys_ns: 100_000_000,
      }),
    },
  ),
  "/api/v1/admin/backup": guarded(
    get(
      "backup",
      "Downloads a full backup (`format=archive`) or a JSON export of the jobs in one namespace (`format=json`). If you omit `format`, you get the JSON export with a full backup inside it.",
      {
        200: {
          description: "The backup, streamed as it is created.",
          content: {
            "application/json": { schema: { type: "object" } },
            "application/vnd.corvo.backup": { schema: { type: "string", format: "binary" } },
          },
        },
        400: json("The format is unknown.", { error: "format must be json or archive", code: "VALIDATION_ERROR" }),
      },
    ),
  ),
  "/api/v1/admin/restore": {
    post: {
      operationId: "restore",
      tags: ["Operations"],
      summary:
        "Restores a backup. A full backup replaces all of the node's data, while a JSON export adds its jobs to the existing data.",
      parameters: [
        {
          name: "state",
          in: "query",
          description:
            "For a JSON export, imports only the jobs that were in one of these comma-separated states. If you omit it, finished jobs run again.",
          schema: { type: "string", minLength: 1, pattern: `^${state}(?:,${state})*$` },
          example: "pending,active,retrying,scheduled",
        },
        {
          name: "skip_workflows",
          in: "query",
          description:
            "For a JSON export, skips the jobs that have steps, signals, a parent step or an unmet dependency, instead of failing.",
          schema: { type: "boolean" },
        },
      ],
      requestBody: {
        required: true,
        content: {
          "application/json": { schema: { type: "object" } },
          "application/vnd.corvo.backup": { schema: { type: "string", format: "binary" } },
        },
      },
      responses: {
        200: json("The backup was restored.", { status: "ok", restored_jobs: 1, namespace: "default" }),
        400: json("The file is not a backup or is damaged, so nothing was changed.", {
          error: "invalid JSON",
          code: "PARSE_ERROR",
        }),
      },
    },
  },
};

function guarded({ get: { security: _, ...operation } }) {
  return { get: operation };
}
