import type { CorvoClient } from "./client.js";
import { CorvoError } from "./errors.js";
import type { StepOptions, Stepped, Usage } from "./step.js";
import type { FetchedJob } from "./views.js";

/** What a handler has in hand beside the payload. */
export interface JobContext<Payload = unknown> {
  readonly job: FetchedJob<Payload>;
  /** Rises with every delivery: write it beside what you write elsewhere, and let your store refuse smaller ones. */
  readonly fence: number;
  /**
   * Fires with a CorvoError as its reason: `LEASE_LOST` (the job was cancelled, or the server gave it to another worker), `TIMEOUT` (of
   * `handlerTimeoutMs`), or `SHUTDOWN`: the worker stops, and what is not done within 2 s goes to another one; store a checkpoint. Hand it to
   * `fetch` and the like.
   */
  readonly signal: AbortSignal;
  /**
   * Until then the job is this worker's at least, as the server last promised, by the server's clock. Undefined before the first heartbeat.
   * The worker renews the lease by itself.
   */
  readonly leaseExpiresAt: Date | undefined;
  /** Stores a checkpoint, any JSON up to 256 KiB: the next attempt finds it in `job.checkpoint`. Rejects when the lease is lost. */
  checkpoint(value: unknown): Promise<void>;
  /**
   * Reports what was used since the last report. True: the job costs more than a budget allows; by the budget it was held or cancelled, then
   * `signal` fires with the next heartbeat. Rejects when the lease is lost.
   */
  usage(usage: Usage): Promise<boolean>;
  /** Shows progress, an object, to those who look at the job. Rejects when the lease is lost. Need not be awaited. */
  progress(value: Record<string, unknown>): Promise<void>;
  /**
   * One step, whole or not at all: checkpoint, usage and jobs to add (children of this one). With `keep` the handler goes on; without it
   * the job is acknowledged by it, and what the handler returns counts for nothing. Rejects when the lease is lost.
   */
  step<Payloads extends readonly unknown[]>(step: StepOptions<Payloads>): Promise<Stepped>;
}

/**
 * One job in hand. `ready` waits for a free hand; `running` is with its handler; `finished` has an outcome that the server is being told;
 * `lost` belongs to another worker, or to none, whatever its handler still does.
 */
export class Delivery implements JobContext {
  state: "ready" | "running" | "finished" | "lost" = "ready";
  leaseExpiresAt: Date | undefined;
  /** A step has acknowledged it: nothing is left to tell. */
  acknowledged = false;
  /** Whether its handler occupies one of the worker's slots. */
  hasSlot = false;
  /** For the handler's time limit, and then for its grace period. */
  timer: NodeJS.Timeout | undefined;
  private abort: AbortController | undefined;
  /** Why its signal has fired. */
  private stoppedBy: CorvoError | undefined;
  /** Why nothing more can be reported about it. */
  private lostBy: CorvoError | undefined;

  constructor(
    readonly job: FetchedJob,
    private readonly client: CorvoClient,
    private readonly onLost: (delivery: Delivery) => void,
    readonly fetchedAtMs = 0,
  ) {}

  get fence(): number {
    return this.job.fence;
  }

  /** What a heartbeat was answered about it. */
  renewed(said: { status: "ok" | "cancel"; leaseExpiresAt: Date | undefined } | undefined): void {
    if (said?.leaseExpiresAt) this.leaseExpiresAt = said.leaseExpiresAt;
    if (said?.status === "cancel") this.lose();
  }

  /** Made when it is first read: most handlers of short jobs never do. */
  get signal(): AbortSignal {
    if (!this.abort) {
      this.abort = new AbortController();
      if (this.stoppedBy) this.abort.abort(this.stoppedBy);
    }
    return this.abort.signal;
  }

  /** True after `interrupt`: what the handler throws then is no fault of its job. */
  get interrupted(): boolean {
    return this.stoppedBy !== undefined;
  }

  /** Asks the handler to end. It can still report. */
  interrupt(by: CorvoError): void {
    this.stoppedBy ??= by;
    this.abort?.abort(this.stoppedBy);
  }

  /** The worker ends the attempt while its handler goes on. */
  end(by: CorvoError): void {
    this.state = "finished";
    this.lostBy = by;
    this.interrupt(by);
  }

  /** The handler's work is in vain. Not for a job that is finished, or acknowledged by a step. */
  lose(): void {
    if (this.acknowledged || this.state === "finished" || this.state === "lost") return;
    this.state = "lost";
    this.lostBy = new CorvoError(leaseLost, { code: "aborted", reason: "LEASE_LOST" });
    this.interrupt(this.lostBy);
    this.onLost(this);
  }

  // What a handler calls is a bound function: handlers take their context apart, `async (payload, { checkpoint }) => …`.
  readonly checkpoint = (checkpoint: unknown): Promise<void> =>
    optional(isPlainObject(checkpoint) ? this.update({ checkpoint }) : this.stepTo(checkpoint));
  readonly progress = (progress: Record<string, unknown>): Promise<void> => optional(this.update({ progress }));

  readonly step = async <Payloads extends readonly unknown[]>(step: StepOptions<Payloads>): Promise<Stepped> => {
    if (this.lostBy) throw this.lostBy;
    const stepped = await this.client.step(this.job.id, { ...step, fence: this.job.fence });
    if (stepped.state !== "active") this.acknowledged = true;
    return stepped;
  };

  readonly usage = async (usage: Usage): Promise<boolean> => {
    if (this.lostBy) throw this.lostBy;
    const { id, fence, leaseSeconds } = this.job;
    const { over, status } = await this.client.reportUsage(id, usage, { fence, leaseSeconds });
    if (status === "cancel") this.lose();
    if (this.lostBy) throw this.lostBy;
    return over;
  };

  /** A heartbeat, which also renews the lease, takes only objects. */
  private async stepTo(checkpoint: unknown): Promise<void> {
    try {
      await this.step({ checkpoint: checkpoint ?? null, keep: true }); // a step takes `undefined` for "unchanged"
    } catch (thrown) {
      if (thrown instanceof CorvoError && notOursReasons.has(thrown.reason)) this.lose();
      throw this.lostBy ?? thrown;
    }
  }

  private async update(update: {
    checkpoint?: Record<string, unknown>;
    progress?: Record<string, unknown>;
  }): Promise<void> {
    if (this.lostBy) throw this.lostBy;
    const { id, fence, leaseSeconds } = this.job;
    const { jobs } = await this.client.beat(new Map([[id, { fence, leaseSeconds, ...update }]]), {});
    this.renewed(jobs.get(id));
    if (this.lostBy) throw this.lostBy;
  }
}

/** A handler that does not await the report must not end the process. */
function optional(report: Promise<void>): Promise<void> {
  report.catch(() => {});
  return report;
}

function isPlainObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !("toJSON" in value);
}

const notOursReasons: ReadonlySet<string> = new Set(["STALE_FENCE", "WRONG_STATE", "NOT_FOUND"]);
const leaseLost = "the lease is lost: the job was cancelled, or it was given to somebody else";
