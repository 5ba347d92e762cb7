// The `job` that a handler receives. Each branch of a workflow has its own, and all of them share one delivery.
import type { FetchBatchJob } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { HasOutput } from "../core/job-output.js";
import { FetchedJob } from "../jobs/fetched-job.gen.js";
import { type OutputCalls, OutputWriter } from "../jobs/output-calls.js";
import type { Call } from "../steps/step-call.js";
import * as calls from "../steps/step-calls.js";
import * as children from "../steps/step-children.js";
import * as decisions from "../steps/step-decisions.js";
import * as groups from "../steps/step-groups.js";
import type { Branch } from "../steps/step-turns.js";
import type { JobContext } from "./job-context.js";

type Reports = "signal" | "leaseExpiresAt" | "checkpoint" | "progress" | "commit" | "usage" | "charge";

/** What a job needs from its delivery. */
export interface Holder extends HasOutput, Pick<JobContext, Reports> {
  call(branch: Branch | undefined, name: string, body: (call: Call) => Promise<unknown>): Promise<unknown>;
}

/** Its functions are getters, so that handlers can destructure them and jobs that do not use them pay nothing. */
export class RunningJob extends FetchedJob implements JobContext {
  readonly #message: FetchBatchJob;
  readonly #holder: Holder;
  /** Undefined for the handler itself. */
  readonly #branch: Branch | undefined;

  constructor(job: FetchBatchJob, holder: Holder, branch?: Branch) {
    super(job);
    this.#message = job;
    this.#holder = holder;
    this.#branch = branch;
  }

  /** @internal The job as the server has sent it, which `corvo run --url` passes on. */
  get message(): FetchBatchJob {
    return this.#message;
  }

  get signal(): AbortSignal {
    return this.#holder.signal;
  }
  get leaseExpiresAt(): Date | undefined {
    return this.#holder.leaseExpiresAt;
  }
  get checkpoint(): JobContext["checkpoint"] {
    return (value) => this.#holder.checkpoint(value);
  }
  get progress(): JobContext["progress"] {
    return (value) => this.#holder.progress(value);
  }
  get commit(): JobContext["commit"] {
    return (commit) => this.#holder.commit(commit);
  }
  get usage(): JobContext["usage"] {
    return (usage) => this.#holder.usage(usage);
  }
  get charge(): JobContext["charge"] {
    return (limit, cost) => this.#holder.charge(limit, cost);
  }

  get write(): OutputCalls["write"] {
    return new OutputWriter(this.#holder).write;
  }
  get data(): OutputCalls["data"] {
    return new OutputWriter(this.#holder).data;
  }
  get log(): OutputCalls["log"] {
    return new OutputWriter(this.#holder).log;
  }

  get step(): JobContext["step"] {
    return this.#bound(calls.step);
  }
  get sleep(): JobContext["sleep"] {
    return this.#bound(calls.sleep);
  }
  get sleepUntil(): JobContext["sleepUntil"] {
    return this.#bound(calls.sleepUntil);
  }
  get waitFor(): JobContext["waitFor"] {
    return this.#bound(calls.waitFor);
  }
  get approval(): JobContext["approval"] {
    return this.#bound(calls.approval);
  }
  get first(): JobContext["first"] {
    return this.#bound(calls.first);
  }
  get patched(): JobContext["patched"] {
    return this.#bound(calls.patched);
  }
  get undo(): JobContext["undo"] {
    return this.#bound(decisions.undo);
  }
  get keep(): JobContext["keep"] {
    return this.#bound(decisions.keep);
  }
  get start(): JobContext["start"] {
    return this.#bound(children.start);
  }
  get call(): JobContext["call"] {
    return this.#bound(children.callOne);
  }
  get callAll(): JobContext["callAll"] {
    return this.#bound(children.callAll);
  }
  get all(): JobContext["all"] {
    return this.#bound(groups.all);
  }
  get map(): JobContext["map"] {
    return this.#bound(groups.map);
  }

  /** Arguments are checked at run time, and results come from JSON, so the types are whatever `StepCalls` promises. */
  #bound(body: (call: Call, ...args: never[]) => Promise<unknown>) {
    return (name: string, ...args: unknown[]) =>
      this.#holder.call(this.#branch, name, (call) => body(call, ...(args as never[]))) as Promise<never>;
  }
}
