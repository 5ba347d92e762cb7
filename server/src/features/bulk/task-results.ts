// Adds the result of each background bulk action to the audit log, because only its end shows which jobs it changed.
// The entry is a copy of the one that started the task, so it names the same caller and has the same readers. The
// log itself says which results are missing, so a new leader adds those that the old one did not write.

import { fromBinary } from "@bufbuild/protobuf";
import { BulkState, type BulkTaskRecord, bulkStateNames } from "@corvo/engine";
import { type AuditEntry, AuditEntrySchema } from "@corvo/gen/corvo/internal/v1/auth_pb.js";
import { readBulkBlock } from "@corvo/protocol";
import type { Replica } from "@corvo/replica";
import { type AuditLog, auditedJobsMax } from "../../auth/audit-log.js";
import { Outcome } from "./chunks.js";
import { describeCounts } from "./describe.js";

const ofTasks = {
  ...{ namespace: "", principal: "", method: "", pathPrefix: "", subject: "", exceptRole: "", onlyTasks: true },
  ...{ fromMs: 0, toMs: Number.POSITIVE_INFINITY, offset: 0, limit: Number.POSITIVE_INFINITY },
};

export class TaskResults {
  /** The entries that this node has written, by task. Its copy of the audit log may not have them yet. */
  private readonly written = new Map<string, AuditEntry | "result">();

  constructor(
    private readonly replica: Replica,
    /** Shard 0, which stores the audit log. */
    private readonly first: Replica,
    private readonly audit: AuditLog,
  ) {}

  /** Call it when the entry that starts a task has been written. The task may have ended already. */
  started(entry: AuditEntry): Promise<void> {
    this.written.getOrInsert(entry.subject, entry);
    return this.addMissing();
  }

  /** Adds the results of all tasks that have ended and have none yet. */
  async addMissing(): Promise<void> {
    if (!this.replica.serving) return;
    const tasks = new Map(this.replica.engine.bulkTasks().map((task) => [task.id, task]));
    for (const id of this.written.keys()) if (!tasks.has(id)) this.written.delete(id);
    const ended = [...tasks.values()].filter(
      ({ id, state }) => state !== BulkState.running && this.written.get(id) !== "result",
    );
    if (ended.length === 0) return;
    // A repeated request adds another start, also after the result. Each task gets its result, or else its oldest start.
    const logged = new Map<string, AuditEntry>();
    for (const row of this.first.engine.auditRecords(ofTasks).rows) {
      const entry = fromBinary(AuditEntrySchema, row.entry);
      if (!logged.get(entry.subject)?.endsTask) logged.set(entry.subject, entry);
    }
    const writes = ended.map((task) => {
      const start = logged.get(task.id) ?? this.written.get(task.id);
      if (typeof start !== "object") return undefined;
      this.written.set(task.id, "result");
      return start.endsTask ? undefined : this.add(start, task);
    });
    await Promise.all(writes);
  }

  private add(start: AuditEntry, task: BulkTaskRecord): Promise<void> {
    const { state, total, processed, affected } = task;
    const result = `${bulkStateNames[state]}, ${describeCounts(affected, processed - affected, total - processed)}`;
    return this.audit.addResult(start, start.decision.replace(/started$/, result), this.firstChanged(task), affected);
  }

  private firstChanged({ serial, blocks, affected }: BulkTaskRecord) {
    const changed = { seqs: [] as number[], times: [] as number[] };
    for (let block = 0; block < blocks && changed.seqs.length < Math.min(affected, auditedJobsMax); block++) {
      const { seqs, times, outcomes } = readBulkBlock(this.replica.engine.bulkBlock(serial, block));
      changed.seqs.push(...seqs.filter((_, i) => outcomes[i] === Outcome.done));
      changed.times.push(...times.filter((_, i) => outcomes[i] === Outcome.done));
    }
    return changed;
  }
}
