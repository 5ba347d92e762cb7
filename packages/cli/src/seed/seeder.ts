// A small API client for creating sample data.

import type { Responses } from "@corvo/gen/corvo/rest-types.js";
import type { ApiRequest, MethodName } from "../core/client.js";
import { ServerError } from "../core/failure.js";
import type { Session } from "../core/session.js";

/** The IDs of the jobs that each step has created. */
export type Ids = Record<string, readonly string[]>;

export interface Fetched {
  id: string;
  fence: number | undefined;
}

/**
 * Sends the requests that create sample data. Methods that the server does not support are skipped, and reported once.
 */
export class Seeder {
  private readonly reported = new Set<string>();

  constructor(private readonly session: Session) {}

  get nowMs(): number {
    return this.session.io.nowMs();
  }

  /**
   * Returns the response, or an empty object if the server lacks the method. With `mayFail`, an error is only reported,
   * unless it says that an API key is required.
   */
  async call<M extends MethodName>(method: M, request: ApiRequest<M>, mayFail = false): Promise<Partial<Responses[M]>> {
    try {
      return (await this.session.client.call(method, request, { ignoresWarning: true })).body;
    } catch (error) {
      if (!(error instanceof ServerError)) throw error;
      const absent = (error.status === 404 && error.code === "") || error.status === 405 || error.status === 501;
      if ((!absent && !mayFail) || error.status === 401) throw error;
      if (!this.reported.has(method))
        this.session.note(
          `skipped: ${method} ${absent ? "is not supported by this server" : `failed: ${error.message}`}`,
        );
      this.reported.add(method);
      return {};
    }
  }

  async enqueue(job: ApiRequest<"enqueue">): Promise<string> {
    return (await this.call("enqueue", job)).job_id ?? "";
  }

  /** Fetches up to `count` jobs and returns the first. The wait equals the lease, so the lease is short by default. */
  async fetch(queue: string, leaseSeconds = 1, count = 1): Promise<Fetched | undefined> {
    const worker = { worker_id: "seed-worker", hostname: "seed-host" };
    const { jobs } = await this.call("fetchBatch", { queues: [queue], ...worker, timeout: leaseSeconds, count });
    return jobs?.[0] && { id: jobs[0].job_id, fence: jobs[0].fence };
  }

  ack(job: Fetched, fields: ApiRequest<"ack">) {
    return this.call("ack", { job_id: job.id, fence: job.fence, ...fields });
  }
}
