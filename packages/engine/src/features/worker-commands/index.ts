// An operator can tell a worker to be quiet or to stop. The engine only stores the command. The leader passes it on to
// the worker, and gives that worker no more jobs. A worker that exits cleanly is forgotten.

import { ForgetWorkerCommandSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { ClusterService } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { type Refusal, refuse, Verb } from "@corvo/protocol";
import { command, defineFeature, internalCommand } from "../../core/feature.js";
import { shareExceeded } from "../../core/quotas.js";
import type { State } from "../../core/state.js";
import { defineTable } from "../../core/table.js";
import { encodeUtf8 } from "../../core/tables/bytes.js";
import { findNamespace } from "../../core/tenant.js";
import {
  notePause,
  noteResume,
  type Pausable,
  type PauseFacts,
  pauseFacts,
  pauseIdOf,
} from "../../lifecycle/pauses.js";

export type WorkerOrder = "" | "quiet" | "stop";
const workerOrdersMax = 10_000;
/** A command expires after this time, which is longer than any deployment, in case its worker never returns. */
const workerOrderMs = 7 * 86_400_000;

/** The key is the worker's ID. */
const orders = defineTable({ kind: 40, owner: "namespace", servingTimers: true, flags: ["stop"] });
const { method } = ClusterService;

export const workerCommands = defineFeature({
  tables: [orders],
  commands: [
    command(method.quietWorker, (s, { id }) => {
      const { namespace } = s.tenant;
      const isNew = orders.find(s, namespace, id) === undefined;
      const refusal = setOrder(s, id, "quiet");
      return refusal ?? { status: "quiet", pauseId: isNew ? pauseIdOf(s, pausableWorker(namespace, id)) : undefined };
    }),
    command(method.stopWorker, (s, { id }) => setOrder(s, id, "stop") ?? { status: "stopping" }),
    command(
      method.resumeWorker,
      (s, { id, pauseId }) =>
        noteResume(s, pausableWorker(s.tenant.namespace, id), pauseId) ?? setOrder(s, id, "") ?? { status: "resumed" },
    ),
    internalCommand(Verb.FORGET_WORKER, ForgetWorkerCommandSchema, (s, { workerId, hostname }) => {
      const worker = findIdleWorker(s, s.tenant.namespace, workerId, hostname);
      if (worker !== undefined) s.workers.remove(worker);
    }),
  ],
  queries: {
    /** Returns the queues of a worker that has fetched jobs and holds none now. An empty namespace means `default`. */
    queuesOfIdleWorker(s, _tenant, namespace: string, id: string, hostname: string): readonly string[] | undefined {
      return findIdleWorker(s, findNamespace(s, encodeUtf8(namespace)), id, hostname)?.queues;
    },
    /** An empty namespace means `default`. */
    workerOrder(s, _tenant, namespace: string, id: string): WorkerOrder {
      const row = orders.count(s) === 0 ? undefined : orders.find(s, findNamespace(s, encodeUtf8(namespace)), id);
      return row === undefined ? "" : row.stop ? "stop" : "quiet";
    },
    workerPause: (s, _tenant, namespace: string, id: string): PauseFacts =>
      pauseFacts(s, pausableWorker(findNamespace(s, encodeUtf8(namespace)), id)),
  },
});

const pausableWorker = (namespace: number, name: string): Pausable => ({ kind: "worker", namespace, name });

function findIdleWorker(s: State, namespace: number, id: string, hostname: string) {
  const name = encodeUtf8(id + hostname);
  const idBytes = encodeUtf8(id).length;
  const worker = s.workers.find(namespace, name, 0, idBytes, idBytes, name.length);
  return worker?.jobs === 0 ? worker : undefined;
}

function setOrder(s: State, id: string, order: WorkerOrder): Refusal | undefined {
  if (id === "") return refuse("REQUIRED", "id is required", { field: "id" });
  const { namespace } = s.tenant;
  const known = orders.find(s, namespace, id);
  if (order === "") return void known?.remove();
  const what = "quiet and stop commands for workers";
  const refusal = known
    ? undefined
    : shareExceeded({ what, field: "id", max: workerOrdersMax, namespace, ...orders.share(s, namespace) });
  if (refusal !== undefined) return refusal;
  const row = known ?? orders.add(s, namespace, id);
  row.stop = order === "stop";
  row.dueMs = s.servingMs + workerOrderMs;
  notePause(s, pausableWorker(namespace, id));
  return undefined;
}
