import type { FakeServer } from "../fake-server.js";

/** Responses of the simulated server for `commands/operations.ts`. The examples in the help run against it. */
export function answers(server: FakeServer): void {
  server.on("GET /api/v1/admin/backup", 200, '{"namespace":"default","jobs":[]}\n');
  server.on("POST /api/v1/admin/restore", 200, { status: "ok", restored_jobs: 2, namespace: "default" });
  server.on("POST /api/v1/admin/purge", 200, { completed: 2, dead: 1, cancelled: 0 });
  server.on("GET /api/v1/debug/runtime", 200, { goroutines: 7, heap_inuse_bytes: 1 });
  server.on("GET /api/v1/debug/profile", 200, "{}");
}
