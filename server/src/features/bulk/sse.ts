// Serves `GET /api/v1/bulk/{id}/progress`, which streams a bulk task's progress as server-sent events.

import type { ServerResponse } from "node:http";
import { bulkStateNames } from "@corvo/engine";
import { repeat } from "@corvo/protocol";
import { logIndexHeader, type NodeRequest, type NodeResponse, serverTiming } from "@corvo/transport";
import type { Principal } from "../../auth/principal.js";
import { callerFrom } from "../../rpc/context.js";
import type { RpcDeps } from "../../rpc/deps.js";
import { type Progress, progressOf } from "./progress.js";

const keepaliveMs = 15_000;

/** Returns the task ID in a path of the form `/api/v1/bulk/{id}/progress`, or undefined for any other path. */
export function progressTask(path: string): string | undefined {
  return /^\/api\/v1\/bulk\/([0-9a-z_]{1,64})\/progress$/.exec(path)?.[1];
}

/**
 * Sends the progress of a background bulk operation as server-sent events. If the operation has already finished, only
 * one event is sent.
 */
export function serveBulkProgress(
  context: Pick<RpcDeps, "replica" | "clock">,
  id: string,
  _req: NodeRequest,
  res: NodeResponse,
  startMs: number,
  principal: Principal | undefined,
): void {
  const out = res as ServerResponse;
  const { clock } = context;
  const { engine } = context.replica;
  const head = [
    "Server-Timing",
    serverTiming(clock.monotonicMs() - startMs),
    logIndexHeader,
    String(engine.appliedIndex),
  ];
  if (engine.reads(callerFrom(principal)).bulkTask(id) === undefined) {
    const body = `${JSON.stringify({ error: `bulk task "${id}" not found`, code: "NOT_FOUND", field: "id" })}\n`;
    out.writeHead(404, [
      ...head,
      "Content-Type",
      "application/json",
      "Content-Length",
      String(Buffer.byteLength(body)),
    ]);
    out.end(body);
    return;
  }
  out.writeHead(200, [...head, "Content-Type", "text/event-stream", "Cache-Control", "no-cache"]);
  out.flushHeaders();
  const stopKeepalive = repeat(clock, keepaliveMs, () => out.write(":keepalive\n\n"));
  const call = { aborted: false };
  out.once("close", () => {
    call.aborted = true;
    stopKeepalive();
  });
  void sendProgress(out, id, progressOf(clock, engine, id, call))
    .finally(stopKeepalive)
    .then(
      () => out.end(),
      (cause: Error) => out.destroy(cause),
    );
}

async function sendProgress(out: ServerResponse, id: string, progress: AsyncIterable<Progress>): Promise<void> {
  for await (const { type, task } of progress) {
    const percent = task.total === 0 ? 100 : Math.floor((task.processed * 100) / task.total);
    const { affected, total, processed } = task;
    const data = {
      type,
      task_id: id,
      status: bulkStateNames[task.state],
      affected,
      total,
      processed,
      percent,
      created_at_ns: task.stepMs * 1e6,
    };
    out.write(`event: ${type}\ndata: ${JSON.stringify(data)}\n\n`);
  }
}
