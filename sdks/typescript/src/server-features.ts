// Makes sure that the server supports a job's options before the job is sent. An older server would accept a job with
// `flow` or a time limit and ignore the option, so the job would run without its limits.
import type { Chain, JobOptions } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { CallOptions } from "./client-options.js";
import { CorvoError } from "./errors.js";
import { isWorkerd } from "./workerd.js";

/** The fields of a job, a chain step or a batch callback that can need a feature. */
export type FeatureFields = Pick<JobOptions, "flow" | "timeLimitMs"> & { chain?: Chain };

/** The option and the request field that need each feature. */
const features = {
  flow: { option: "flow", field: "flow" },
  time_limit: { option: "timeLimitMs", field: "time_limit_ms" },
};
type Feature = keyof typeof features;

/** Returns false for most jobs, so that they can skip the check. */
export function mayNeedFeatures({ flow, timeLimitMs, chain }: FeatureFields): boolean {
  return flow !== undefined || timeLimitMs !== 0n || chain !== undefined;
}

export class ServerFeatures {
  private supported: readonly string[] = [];
  private sharedRequest: Promise<readonly string[]> | undefined;

  constructor(private readonly read: (options: CallOptions) => Promise<readonly string[]>) {}

  /**
   * Rejects with the reason `UNSUPPORTED` if one of the jobs needs a feature that the server lacks. The server is asked
   * again each time until it has the feature, because it may have been upgraded.
   */
  async require(jobs: readonly (FeatureFields | undefined)[], options: CallOptions): Promise<void> {
    if (this.missing(jobs) === undefined) return;
    this.supported = await this.ask(options);
    const feature = this.missing(jobs);
    if (feature === undefined) return;
    const { option, field } = features[feature];
    throw new CorvoError(
      `The server does not support the option ${option} and would ignore it, so nothing was sent. Upgrade the server, or remove the option.`,
      { code: "unimplemented", reason: "UNSUPPORTED", field },
    );
  }

  /** Concurrent calls share one request, unless they have their own signal or time limit. */
  private ask({ signal, timeoutMs }: CallOptions): Promise<readonly string[]> {
    if (signal || timeoutMs !== undefined || isWorkerd) return this.read({ signal, timeoutMs });
    return (this.sharedRequest ??= this.read({}).finally(() => (this.sharedRequest = undefined)));
  }

  private missing(jobs: readonly (FeatureFields | undefined)[]): Feature | undefined {
    for (const job of jobs) {
      if (!job) continue;
      if (job.flow && !this.supported.includes("flow")) return "flow";
      if (job.timeLimitMs !== 0n && !this.supported.includes("time_limit")) return "time_limit";
      const { chain } = job;
      const inChain =
        chain && this.missing([...chain.steps, chain.onFailure, chain.onExit].map((step) => step?.options));
      if (inChain) return inChain;
    }
    return undefined;
  }
}
