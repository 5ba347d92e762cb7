/** How a job comes to its queue. All but `added` are effects that go from one shard to another. */
export type Cause = "added" | "chain" | "callback" | "dependency" | "move" | "step" | "key";

/** A job that must run exactly once. */
export interface Expected {
  /** In its payload: the number of its workflow, a slash, and its name there. */
  label: string;
  cause: Cause;
  /** Where workers get it. */
  queues: readonly string[];
  /** Labels of the jobs that must be completed before it starts. */
  after?: readonly string[];
}

/** What the server counts in one queue. */
export interface QueueCounts {
  name: string;
  live: number;
  completed: number;
  /** Default: 0. */
  dead?: number;
}

interface Known extends Expected {
  id?: string;
  /** A worker has begun to acknowledge it, so its effects may be visible. */
  mayHaveEnded?: boolean;
}

/** Compares what clients observe with the jobs that their workflows must cause: each once, in its queue, and in order. */
export class Effects {
  readonly faults: string[] = [];
  /** The number of the workflow of each job ID. */
  readonly jobs = new Map<string, { n: number }>();
  /** Labels of the jobs that are not completed yet. */
  readonly open = new Set<string>();
  /** Number of the next workflow. */
  next = 1;
  private readonly known = new Map<string, Known>();

  /** Call it before the request that causes the job. */
  expect(job: Expected): void {
    this.known.set(job.label, { ...job });
    this.open.add(job.label);
  }

  /** A response has named this ID for the job. */
  named(label: string, id: string): void {
    const job = this.known.get(label);
    if (job === undefined) return void this.faults.push(`unknown: no workflow has ${label}, which is ${id}`);
    job.id ??= id;
    if (job.id !== id) this.faults.push(`doubled: ${describe(job)} is also ${id}`);
    this.jobs.set(id, { n: Number.parseInt(label, 10) });
  }

  /** A worker has got the job, and will acknowledge it. That can happen again after a lease has ended. */
  delivered(label: string, id: string, queue: string): void {
    this.named(label, id);
    const job = this.known.get(label);
    if (job === undefined) return;
    if (!job.queues.includes(queue)) this.faults.push(`misplaced: ${describe(job)} came from ${queue}`);
    for (const before of job.after ?? [])
      if (!this.known.get(before)?.mayHaveEnded) this.faults.push(`early: ${describe(job)} started before ${before}`);
    job.mayHaveEnded = true;
  }

  /** The server has accepted an acknowledgement. */
  completed(label: string): void {
    if (!this.open.delete(label)) this.faults.push(`doubled: ${label} was completed twice`);
  }

  /** Call it when all work should have ended. The counts show copies that no worker has got. */
  finish(queues: readonly QueueCounts[]): void {
    for (const job of this.known.values())
      if (this.open.has(job.label)) this.faults.push(`lost: ${describe(job)} was never completed`);
    for (const { name, live } of queues) if (live > 0) this.faults.push(`left over: ${name} has ${live} live jobs`);
    for (const { name, dead } of queues)
      if (dead) this.faults.push(`dead: ${dead} jobs of ${name} have used all attempts`);
    const counted = queues.reduce((sum, { completed }) => sum + completed, 0);
    const completed = this.known.size - this.open.size;
    if (counted !== completed) this.faults.push(`miscounted: ${counted} completed jobs instead of ${completed}`);
  }

  /** The cause of each job. */
  get causes(): Cause[] {
    return [...this.known.values()].map(({ cause }) => cause);
  }
}

const describe = ({ label, cause, id = "no ID yet" }: Known): string => `${label} (${cause}, ${id})`;
