// Reads and follows a job's output, for both the `ReadOutput` RPC and the server-sent event stream. Output entries are
// read from this node's own state. They are all committed and have the same numbers on every node, so a client can
// resume reading on any node.

import { create } from "@bufbuild/protobuf";
import type { FinalOutput, JobOutput, Reads } from "@corvo/engine";
import { type OutputEntry, OutputEntrySchema, OutputKind } from "@corvo/gen/corvo/v1/output_pb.js";
import { parseJobId, timestamp } from "@corvo/protocol";
import { type RpcError, rejected } from "@corvo/transport";
import { checkTokenJob, entryForToken } from "../../auth/job-tokens.js";
import type { Principal } from "../../auth/principal.js";
import { callerFrom } from "../../rpc/context.js";
import type { RpcDeps } from "../../rpc/deps.js";
import { jobNotFound, readFinished } from "../../rpc/find-job.js";

const keepaliveMs = 15_000;

export interface OutputQuery {
  jobId: string;
  after: number;
  follow: boolean;
}

/**
 * Returns the error to send when this node cannot reach the leader, and so cannot tell whether its copy of a job's
 * output is complete.
 */
export function noLeader(): RpcError {
  return rejected("UNAVAILABLE", "This node cannot reach the leader. Try again.", { retryAfterMs: 1000 });
}

/** Reads one job's output for one client, and remembers the last entry that the client has received. */
export class OutputReader {
  private after: number;
  private readonly id;
  private readonly engine: Reads;
  private hasChanged = false;
  private final: FinalOutput | undefined;
  private stopWatching: (() => void) | undefined;
  private wake = (): void => {};

  /** Throws if the caller's token is restricted to a different job. Aborting `signal` stops the reader. */
  constructor(
    private readonly deps: RpcDeps,
    private readonly caller: { principal: Principal | undefined; peer: string },
    private readonly query: OutputQuery,
    private readonly signal: AbortSignal,
  ) {
    checkTokenJob(caller.principal, query.jobId);
    const id = parseJobId(query.jobId);
    if (id === undefined) throw jobNotFound(query.jobId.slice(0, 64));
    this.id = id;
    this.after = query.after;
    this.engine = deps.replica.engine.reads(callerFrom(caller.principal));
    signal.addEventListener("abort", () => this.wake());
  }

  /**
   * Yields the job's output entries in batches. The first batch is yielded at once, even if the job has no output yet,
   * and later empty batches serve as keep-alives. Yields nothing if the client has already received the final `end`
   * entry. Throws if the job does not exist.
   */
  async *batches(): AsyncGenerator<OutputEntry[]> {
    try {
      await this.nextTurn();
      let output = await this.lookUp();
      if (output === undefined) throw jobNotFound(this.query.jobId);
      if (output.pages.length === 0 && !output.isFinished) yield [];
      while (output !== undefined) {
        yield* this.read(output);
        if (output.isFinished || !this.query.follow) return;
        yield* this.keepAliveUntilChanged();
        await this.nextTurn();
        if (this.signal.aborted) return;
        output = this.final?.(this.after) ?? (await this.lookUp());
      }
      const at = timestamp(this.deps.nowMs());
      yield [create(OutputEntrySchema, { seq: BigInt(this.after + 1), kind: OutputKind.END, state: "deleted", at })];
    } finally {
      this.stopWatching?.();
    }
  }

  /**
   * Waits for this reader's turn. New output can wake thousands of readers at once, and they must not block other
   * requests.
   */
  private nextTurn(): Promise<void> {
    return this.deps.readTurns.next(this.caller);
  }

  private changed(final: FinalOutput | undefined): void {
    this.hasChanged = true;
    this.final = final;
    this.wake();
  }

  /**
   * Finds the job's output in memory or, if the job has finished, in the archive. If the job changes while the archive
   * is being read, the lookup is repeated.
   */
  private async lookUp(): Promise<JobOutput | undefined> {
    const { engine, id } = this;
    for (let attempt = 0; attempt < 5; attempt++) {
      this.hasChanged = false;
      this.stopWatching ??= engine.watchOutput(id, (final) => this.changed(final));
      const seq = engine.finishedSeq(id);
      if (seq === undefined) return engine.liveOutput(id, this.after);
      const index = engine.appliedIndex;
      const found = await readFinished(this.deps, seq);
      if (found && engine.readArchived(found.bytes, found.place)?.id === this.query.jobId)
        return engine.archivedOutput(found.bytes, this.after);
      if (engine.appliedIndex === index) break;
    }
    return undefined;
  }

  private async *read({ pages }: JobOutput): AsyncGenerator<OutputEntry[]> {
    for (const page of pages) {
      if (page.values.length > 0) await this.deps.archive.warm(page.values);
      await this.nextTurn();
      if (this.signal.aborted) return;
      yield this.advance(page.read());
    }
  }

  /**
   * Returns the entries that the caller has not received yet and may see, and advances the reader's position. Where
   * entries are missing, it inserts a `gap` entry.
   */
  private advance(entries: OutputEntry[]): OutputEntry[] {
    const token = this.caller.principal?.token;
    const batch: OutputEntry[] = [];
    for (const entry of entries) {
      const seq = Number(entry.seq);
      if (seq <= this.after) continue;
      if (seq > this.after + 1)
        batch.push(create(OutputEntrySchema, { seq: entry.seq - 1n, kind: OutputKind.GAP, at: entry.at }));
      const visible = token ? entryForToken(token, entry) : entry;
      if (visible !== undefined) batch.push(visible);
      this.after = seq;
    }
    return batch;
  }

  /**
   * Waits until the job's output changes, and meanwhile yields empty batches as keep-alives. Throws if this node is cut
   * off from its cluster, because the client would otherwise wait forever.
   */
  private async *keepAliveUntilChanged(): AsyncGenerator<OutputEntry[]> {
    const { clock, cluster } = this.deps;
    while (!this.hasChanged && !this.signal.aborted) {
      const isIdle = await new Promise<boolean>((resolve) => {
        const cancel = clock.after(keepaliveMs, () => resolve(true));
        this.wake = () => {
          cancel();
          resolve(false);
        };
      });
      if (!isIdle) return;
      if (cluster?.hasPeers && (cluster.leader === undefined || !cluster.isRecent)) throw noLeader();
      yield [];
    }
  }
}
