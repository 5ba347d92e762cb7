// Keeps one execution's records in step with the server, and queues the starts and outcomes that it has yet to send.
import type { MessageInitShape } from "@bufbuild/protobuf";
import {
  StepAction,
  type StepFinishSchema,
  StepKind,
  type StepRecord,
  type StepStartSchema,
  StepState,
  type StepUpdateResult,
} from "@corvo/gen/corvo/v1/step_pb.js";
import { isEncoded } from "../core/codec.js";
import { type Coder, withoutCodec } from "../core/coder.js";
import { CorvoError } from "../core/errors.js";
import { itemBytesMin, takeBatch, totalBytes } from "../transport/batcher.js";
import { bytesAtMost } from "../transport/message-size.js";
import type { Update } from "./step-backend.js";
import type { StepHost } from "./step-host.js";
import { type Changes, Records } from "./step-records.js";

export type Start = MessageInitShape<typeof StepStartSchema> & { name: string; kind: StepKind };
export type Finish = MessageInitShape<typeof StepFinishSchema> & { name: string };

/** The server may reject an update that charges more steps, if the job has many ancestors or budgets. */
const paidStepsMax = 100;
/** The server applies an update in one piece, and its other callers wait meanwhile. */
const stepsMax = 500;

export class Journal {
  records = new Records();
  /** The calls that have no record, and the open functions that are not running, in the order of the calls. */
  readonly starts = new Map<string, Start>();
  readonly finishes: Finish[] = [];
  private isLoading = false;
  /** True once a step has reserved money or reported usage. */
  private isPaid = false;

  constructor(
    private readonly host: StepHost,
    private readonly onOutcome: (record: StepRecord) => void,
  ) {}

  /** Reads the records of the job's earlier executions, unless the worker still has them. */
  async load(): Promise<StepUpdateResult | undefined> {
    const { job, backend } = this.host;
    this.records = backend.cache.take(job.id) ?? this.records;
    if (this.records.cursor === job.stepsCursor) return undefined;
    this.isLoading = true;
    // An empty update shares its request with other jobs, whereas a read would need one request for each job.
    const reply = await this.write({});
    this.isLoading = false;
    return reply;
  }

  /**
   * Sends as many of the queued outcomes and of `starts` as fit into one update, and removes them from their lists.
   * `ending` is added if that is all of them.
   */
  async send(starts: Start[], ending: Pick<Update, "suspend">): Promise<StepUpdateResult> {
    const hasFields = starts.some(({ fingerprintFields }) => fingerprintFields);
    if (hasFields && !(await this.host.backend.supports("fingerprint_fields")))
      for (const start of starts) start.fingerprintFields = "";
    const { coder } = this.host.backend.client;
    if (coder) await coder.each(starts, (start) => this.encode(coder, start));
    this.isPaid ||= this.finishes.some(({ usage }) => usage) || starts.some(({ reserveUsd }) => reserveUsd);
    const queued = [...this.finishes, ...starts];
    const first = queued.slice(0, this.isPaid ? paidStepsMax : stepsMax);
    const batch = takeBatch(first.map((item) => ({ bytes: itemBytesMin + bytesAtMost(item) })));
    const finish = this.finishes.slice(0, batch.length);
    const start = starts.splice(0, batch.length - finish.length);
    const furtherSteps = starts.filter(({ child }) => child).length;
    const reply = await this.write(
      { finish, start, furtherSteps, ...(batch.length === queued.length && ending) },
      totalBytes(batch),
    );
    this.finishes.splice(0, finish.length);
    for (const { name, kind } of start) if (kind !== StepKind.RUN) this.starts.delete(name);
    return reply;
  }

  /** Sends an update, and resolves when `records` is up to date. */
  async write(update: Update, bytes = itemBytesMin): Promise<StepUpdateResult> {
    const { host } = this;
    update.jobId = host.job.id;
    update.fence = BigInt(host.job.fence);
    if (host.spans?.newTraceparent && (await host.backend.supports("step_traces")))
      update.traceparent = host.spans.newTraceparent;
    update.cursor = this.records.cursor;
    const isWanted = () => !host.lostBy && !(host.verdictOnStop && update.start?.length);
    const reply = await host.backend.write(update, bytes, isWanted);
    // The records of a parked job are not needed, and may already belong to its next execution.
    if (update.park || reply.action === StepAction.LEASE_LOST) return reply;
    if (reply.steps.some(hasEncoded)) await this.decode(reply.steps);
    this.apply(reply, reply.tracedVersion);
    if (reply.hasMore && reply.action === StepAction.UNSPECIFIED) {
      await this.list(reply.tracedVersion);
      // A read may come from a node that is behind, whereas an update reflects every earlier write.
      reply.action = (await this.write({})).action;
    }
    return reply;
  }

  private async list(tracedVersion: number | undefined): Promise<void> {
    const { job, backend } = this.host;
    for (let hasMore = true; hasMore;) {
      const page = await backend.list(job.id, this.records.cursor);
      if (page.restarted && this.records.cursor !== "") {
        // The handler has already used records that may no longer exist, for example after a restore from a backup.
        if (!this.isLoading)
          throw new CorvoError("The job's steps were replaced.", { code: "aborted", reason: "BEHIND" });
        this.records = new Records();
      }
      await this.decode(page.steps);
      this.apply(page, tracedVersion);
      hasMore = page.hasMore;
    }
  }

  /** A fingerprint would let anyone guess a short input. Those of waits and questions come from texts that stay readable. */
  private async encode(coder: Coder, start: Start): Promise<void> {
    const { job } = this.host;
    const added = start.child ?? start.undo;
    if (added) await coder.encodeJobs([added], undefined, job);
    if (start.wait) return;
    start.fingerprint &&= await coder.encode(start.fingerprint, job);
    start.fingerprintFields &&= await coder.encode(start.fingerprintFields, job);
  }

  private decode(records: StepRecord[]): Promise<void> {
    const coder = this.host.backend.client.coder ?? withoutCodec;
    return coder.each(records.filter(hasEncoded), async (record) => {
      await coder.decodeValues(record);
      record.fingerprint = await coder.decode(record.fingerprint);
      record.fingerprintFields = await coder.decode(record.fingerprintFields);
    });
  }

  private apply(changes: Changes, tracedVersion: number | undefined): void {
    this.records.apply(changes);
    for (const record of changes.steps) {
      this.host.spans?.onRecord(record, tracedVersion);
      if (!hasOutcome(record)) continue;
      this.starts.delete(record.name);
      this.onOutcome(record);
    }
  }
}

export function hasOutcome(record: StepRecord | undefined): boolean {
  return record?.state === StepState.COMPLETED || record?.state === StepState.FAILED;
}

function hasEncoded({ resultJson, fingerprint, fingerprintFields }: StepRecord): boolean {
  return isEncoded(resultJson) || isEncoded(fingerprint) || isEncoded(fingerprintFields);
}
