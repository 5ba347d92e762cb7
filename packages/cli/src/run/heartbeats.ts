import { built } from "../commands/version.js";
import { ServerRefusal } from "../failure.js";
import { encodeObject, RawJson } from "../json.js";
import type { Session } from "../session.js";
import type { RunningJob, RunPlan } from "./plan.js";

/** The operator's order for this worker. Empty: none. */
export type WorkerOrder = "" | "quiet" | "stop";

export interface HeartbeatListener {
  /** Called with the order in each response. */
  ordered(order: WorkerOrder): void;
  /** The job no longer belongs to this worker. */
  lost(id: string, why: string): void;
}

interface BeatAnswer {
  jobs?: Record<string, { status: string; reason?: string }>;
  order?: string;
}

/** For the last one: a stopping worker must not wait for a server that does not respond. */
const leaveMs = 1_000;
/** Maximum length of the queues of a worker. */
const queuesBytesMax = 4_096;
/** Room for the namespace that the server adds to each. */
const namespaceBytesMax = 66;

/** Sends heartbeats every third of the lease time, which renew the leases of all active jobs. */
export class Heartbeats {
  /** The server has answered at least once, so it knows this worker. */
  private answered = false;

  constructor(
    private readonly session: Session,
    private readonly plan: RunPlan,
    private readonly running: ReadonlyMap<string, RunningJob>,
    private readonly listener: HeartbeatListener,
  ) {}

  /**
   * The first one. Rejects if the server is not reachable. If the server rejects it, the first fetch reports a better
   * error.
   */
  async first(): Promise<void> {
    try {
      await this.send();
    } catch (error) {
      if (!(error instanceof ServerRefusal)) throw error;
    }
  }

  async run(over: AbortSignal): Promise<void> {
    const everyMs = (this.plan.leaseSeconds * 1000) / 3;
    for (;;) {
      await this.session.io.sleep(everyMs, over);
      if (over.aborted) return;
      try {
        await this.send(AbortSignal.any([over, AbortSignal.timeout(everyMs)]));
      } catch (error) {
        // The next one is due before the lease ends.
        if (error instanceof ServerRefusal && this.running.size > 0) this.session.note(`heartbeat: ${error.message}`);
      }
    }
  }

  /** The last one. Has no effect if the server is not reachable. */
  async leave(): Promise<void> {
    if (!this.answered) return;
    const body = encodeObject({ worker: { ...this.facts(), leaving: true } });
    await this.session.client
      .call("POST", "/api/v1/heartbeat", { body, signal: AbortSignal.timeout(leaveMs) })
      .catch(() => {});
  }

  private async send(signal?: AbortSignal): Promise<void> {
    const jobs = [...this.running.values()]
      .filter((job) => !job.lost)
      .map(({ id, fence }) => [id, { fence: new RawJson(fence), lease_duration: this.plan.leaseSeconds }]);
    const body = encodeObject({ jobs: Object.fromEntries(jobs), worker: this.facts() });
    const answer = JSON.parse(
      (await this.session.client.call("POST", "/api/v1/heartbeat", { body, signal })).text,
    ) as BeatAnswer;
    this.answered = true;
    for (const [id, { status, reason }] of Object.entries(answer.jobs ?? {}))
      if (status === "cancel") this.listener.lost(id, reason ?? "cancelled");
    this.listener.ordered(answer.order === "quiet" || answer.order === "stop" ? answer.order : "");
  }

  /** Queues that would exceed the limit are left out, because a heartbeat must never be rejected for them. */
  private facts(): Record<string, unknown> {
    const { workerId, hostname, concurrency, queues } = this.plan;
    const bytes = queues.reduce((sum, queue) => sum + Buffer.byteLength(queue) + namespaceBytesMax, 0);
    return {
      worker_id: workerId,
      hostname,
      sdk: "corvo-run",
      sdk_version: built.version,
      slots: concurrency,
      queues: bytes <= queuesBytesMax ? queues : [],
      capabilities: ["quiet", "stop"],
    };
  }
}
