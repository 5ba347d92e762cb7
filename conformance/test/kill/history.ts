/** What the clients know about one job. */
interface Seen {
  /** Number in the payload. */
  n: number;
  /** The request that added it. */
  requestId: string;
  /** Number of successful acknowledgements. */
  acks: number;
  /** An acknowledgement was sent, but got no response. */
  ackUnknown: boolean;
  /** Of the acknowledged completion. */
  ackedFence?: bigint;
  deliveries: { fence: bigint; atMs: number }[];
  /** The checkpoints that the server has acknowledged. */
  checkpoints: { fence: number; atMs: number }[];
  /** A worker has begun to delete it, or to complete it in a queue that keeps no completed jobs. */
  mayBeGone: boolean;
  /** When a client first saw that it was deleted or had expired. */
  goneAtMs?: number;
}

/**
 * Everything that the clients of one namespace observed, over all crashes. Each fault starts with the rule that it
 * breaks: no acknowledged job is lost (durability), there are no unknown jobs or changed bytes (integrity), a request
 * ID adds one job (idempotency), a completed job never comes back (finality), fencing tokens rise (leases), no job
 * appears in another namespace (isolation), and a deleted or expired job never comes back (deletion).
 */
export class History {
  readonly jobs = new Map<string, Seen>();
  /** Request IDs of calls without a response, with the numbers of their jobs. */
  readonly unknown = new Map<string, number[]>();
  private readonly byRequest = new Map<string, string>();
  readonly faults: string[] = [];
  next = 1;
  /** Whether the server has acknowledged the retention of the queue whose jobs expire. */
  hasRetention = false;
  /** IDs of the jobs that surely need a worker. One whose acknowledgement got no response may never be delivered again. */
  readonly open = new Set<string>();
  private waiting: (() => void)[] = [];

  constructor(readonly namespace = "default") {}

  /** The server has shown this job to a client of the namespace. Each payload names the namespace that added it. */
  shown(id: string, { namespace }: { namespace: string }): void {
    if (namespace !== this.namespace)
      this.faults.push(`isolation: ${id} of ${namespace} appeared in ${this.namespace}`);
  }

  /** The job `n` of this request has this ID. */
  enqueued(requestId: string, n: number, id: string, needsWorker = true): void {
    const key = `${requestId}/${n}`;
    const before = this.byRequest.get(key);
    if (before !== undefined && before !== id)
      this.faults.push(`idempotency: job ${n} of request ${requestId} is ${before} and ${id}`);
    this.byRequest.set(key, id);
    const seen = this.jobs.get(id);
    if (seen && seen.n !== n) this.faults.push(`idempotency: ${id} was answered for jobs ${seen.n} and ${n}`);
    if (seen) return;
    this.jobs.set(id, { n, requestId, acks: 0, ackUnknown: false, deliveries: [], checkpoints: [], mayBeGone: false });
    if (needsWorker) this.open.add(id);
  }

  /** The call got a response. */
  answered(requestId: string): void {
    this.unknown.delete(requestId);
  }

  /**
   * A job was delivered by a call that was sent at `sentMs` (`performance.now()`). Its enqueue may have got no response.
   * Responses of a paused node come late, so only a call that was sent after another one's response must see its effect.
   */
  fetched(id: string, n: number, fence: bigint, requestId: string, sentMs: number): void {
    let seen = this.jobs.get(id);
    if (!seen) {
      if (!this.unknown.has(requestId)) this.faults.push(`integrity: ${id} (job ${n}) was delivered and never sent`);
      this.enqueued(requestId, n, id);
      seen = this.jobs.get(id);
    }
    if (!seen) return;
    if (seen.n !== n) this.faults.push(`integrity: the payload of ${id} was ${seen.n} and is ${n}`);
    if (seen.ackedFence !== undefined && fence >= seen.ackedFence)
      this.faults.push(`finality: ${id} was delivered after its acknowledged completion`);
    if (seen.goneAtMs !== undefined && seen.goneAtMs < sentMs)
      this.faults.push(`deletion: ${id} was delivered after it was gone`);
    for (const last of seen.deliveries)
      if (fence === last.fence || (fence < last.fence && last.atMs < sentMs))
        this.faults.push(`leases: ${id} was delivered with fence ${fence} after ${last.fence}`);
    seen.deliveries.push({ fence, atMs: performance.now() });
    if (seen.acks === 0 && seen.goneAtMs === undefined) this.open.add(id);
  }

  /** An acknowledgement has ended, with or without a response. */
  mayBeCompleted(id: string): void {
    if (this.open.delete(id)) this.wake();
  }

  acked(id: string, fence: bigint): void {
    const seen = this.jobs.get(id);
    if (!seen) return;
    seen.acks++;
    seen.ackedFence = fence;
    if (seen.deliveries.some((other) => other.fence > fence))
      this.faults.push(`finality: ${id} was completed with fence ${fence}, which was not its last`);
    this.mayBeCompleted(id);
    if (seen.acks > 1) this.faults.push(`finality: ${id} was accepted as completed ${seen.acks} times`);
  }

  /** The job was deleted, or it has expired. */
  gone(id: string): void {
    const seen = this.jobs.get(id);
    if (seen) seen.goneAtMs ??= performance.now();
    this.mayBeCompleted(id);
  }

  /** Resolves when a job is no longer open, or `wake` is called. */
  lessOpen(): Promise<void> {
    return new Promise((resolve) => this.waiting.push(resolve));
  }
  wake(): void {
    for (const resolve of this.waiting.splice(0)) resolve();
  }
}
