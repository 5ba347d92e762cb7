// Runs bulk actions as background tasks. The engine stores each task's list of jobs in blocks, and the leader processes
// one block after another by writing commands to the Raft log. If a task sets `spreadMs`, its jobs are processed at an
// even rate over that many milliseconds.

import { BulkState, type BulkTaskRecord } from "@corvo/engine";
import {
  bulkActions,
  type Clock,
  ConditionWaits,
  commandFlags,
  failpoint,
  readBulkBlock,
  sleep,
} from "@corvo/protocol";
import type { FinishedJobs } from "@corvo/replica";
import type { Log } from "../../util/log.js";
import { type BulkWork, type ChunkLog, type Item, itemsOf, runChunk } from "./chunks.js";

/**
 * A background bulk action waits this many milliseconds before trying again, after a step has failed or made no
 * progress.
 */
const retryDelayMs = 500;
/**
 * A bulk action can be slowed down so that it takes a given time (`spreadMs`). It then pauses for this long whenever it
 * is ahead of schedule.
 */
const spreadStepMs = 1000;

/**
 * The task's next block of jobs. Their records are read ahead while the current block is being written to the Raft log.
 */
interface Ahead {
  block: number;
  items: Promise<Item[]>;
}

/**
 * Runs bulk tasks one block of jobs at a time while this node is the leader. Progress is stored in the Raft log, so a
 * new leader continues where the old one stopped. Tasks run concurrently, and other work can run between blocks.
 */
export class BulkRunner {
  private readonly running = new Set<number>();
  /** The number of running bulk tasks that are currently sleeping in `pause`. */
  private pausing = 0;
  private readonly waits = new ConditionWaits();
  private stopped = false;
  /** Runs when this runner stops working on a task. It must not reject. */
  afterTask?: () => Promise<void>;

  constructor(
    private readonly replica: ChunkLog & { readonly frozen?: unknown },
    private readonly archive: FinishedJobs,
    private readonly clock: Clock,
    private readonly log: Log,
  ) {}

  /**
   * Starts processing each unfinished bulk task that this runner is not working on yet. Call this whenever a new task
   * may have been created.
   */
  wake(): void {
    if (this.stopped) return;
    for (const task of this.replica.engine.bulkTasks()) {
      if (task.state !== BulkState.running || this.running.has(task.serial)) continue;
      this.running.add(task.serial);
      void this.run(task.id)
        .then(() => (this.stopped ? undefined : this.afterTask?.()))
        .finally(() => {
          this.running.delete(task.serial);
          this.waits.check();
        });
    }
  }

  stop(): void {
    this.stopped = true;
  }

  /** Whether every bulk task has either ended or is sleeping until its next step. */
  get isIdle(): boolean {
    return this.running.size === this.pausing;
  }

  whenIdle(): Promise<void> {
    return this.waits.until(() => this.isIdle);
  }

  private async pause(ms: number): Promise<void> {
    this.pausing++;
    this.waits.check();
    await sleep(this.clock, ms);
    this.pausing--;
  }

  private async run(id: string): Promise<void> {
    let ahead: Ahead | undefined;
    for (;;) {
      const task = this.replica.engine.bulkTask(id);
      if (this.stopped || this.replica.frozen || task === undefined || task.state !== BulkState.running) return;
      const room = jobsDueNow(task, this.clock.nowMs());
      if (room <= 0) {
        await this.pause(spreadStepMs);
        continue;
      }
      try {
        if (task.spreadMs === 0) ahead = await this.step(task, ahead);
        else await this.spreadStep(task, room);
      } catch (cause) {
        ahead = undefined;
        if (this.stopped) return;
        this.log.warn("a step of a bulk operation was rejected; retrying", {
          bulk: id,
          error: (cause as Error).message,
        });
      }
      // Pause if no job was processed. Otherwise this loop would retry at once and block the event loop.
      if (this.replica.engine.bulkTask(id)?.processed === task.processed) await this.pause(retryDelayMs);
    }
  }

  /** Applies a bulk action to its next group of jobs. Meanwhile, it starts reading the following group from disk. */
  private async step(task: BulkTaskRecord, ahead: Ahead | undefined): Promise<Ahead | undefined> {
    const block = task.nextBlock;
    failpoint("bulk-block-before");
    const done = runChunk(
      this.replica,
      this.archive,
      this.workOf(task, block),
      ahead?.block === block ? ahead.items : undefined,
    );
    if (block + 1 === task.blocks) {
      await done;
      failpoint("bulk-block-after");
      return undefined;
    }
    const items = itemsOf(this.replica, this.archive, this.workOf(task, block + 1));
    items.catch(() => {
      // The error is ignored here, because the next call of `step` awaits this promise and reports it.
    });
    await done;
    failpoint("bulk-block-after");
    return { block: block + 1, items };
  }

  /**
   * Processes the next jobs, at most `jobs` of them, of a bulk operation that is paced to run evenly over `spreadMs`
   * milliseconds.
   */
  private async spreadStep(task: BulkTaskRecord, jobs: number): Promise<void> {
    const work = this.workOf(task, task.nextBlock);
    work.places.length = Math.min(work.places.length, jobs);
    await runChunk(this.replica, this.archive, work);
  }

  private workOf(task: BulkTaskRecord, block: number): BulkWork {
    const { seqs, times, outcomes, states } = readBulkBlock(this.replica.engine.bulkBlock(task.serial, block));
    return {
      verb: bulkActions[task.action],
      more: task.action === "move" ? task.queue : task.action === "change_priority" ? task.priority : task.force,
      seqs,
      times,
      places: seqs.map((_, at) => at).filter((at) => outcomes[at] === 0),
      task: task.serial,
      block,
      states,
      since: task.since,
      note: task.note,
      log: this.log,
      caller: { flags: commandFlags.allNamespaces, namespace: "", principal: task.principal },
    };
  }
}

/**
 * Returns how many more of a bulk task's jobs may be processed now without getting ahead of the even rate that
 * `spreadMs` asks for.
 */
function jobsDueNow({ spreadMs, createdMs, total, processed }: BulkTaskRecord, nowMs: number): number {
  if (spreadMs === 0) return total;
  const share = Math.min(1, (nowMs - createdMs + spreadStepMs) / spreadMs);
  return Math.ceil(share * total) - processed;
}
