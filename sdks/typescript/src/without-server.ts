import { create } from "@bufbuild/protobuf";
import { createRouterTransport } from "@connectrpc/connect";
import {
  type AgentConfig,
  type EnqueueRequest,
  FetchBatchJobSchema,
  WorkerService,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { type Added, addedBy } from "./added.js";
import type { Artifact } from "./agent.js";
import { attempt } from "./attempt.js";
import { CorvoClient } from "./client.js";
import { Delivery } from "./delivery.js";
import type { EnqueueOptions, JobDefinition } from "./job.js";
import { jsonText } from "./json.js";
import type { Verdict } from "./outcome.js";
import { enqueueRequest } from "./requests.js";
import type { Usage } from "./step.js";
import { FetchedJob } from "./views.js";
import type { Worker } from "./worker.js";

export type { Added };

/** What a worker did with a job. */
export interface Worked<Result = unknown> {
  /** `complete`, `fail` (the job's back-off decides), or the outcome that the handler, a step or `onError` chose. */
  outcome: "complete" | "fail" | "retry" | "snooze" | "discard" | "cancel" | "release" | "continue" | "hold";
  /** What the handler returned, after JSON. */
  result: Result | undefined;
  /** What failed the attempt. Undefined: nothing. */
  error: unknown;
  /** The delay of a snooze, or of a retry that has its own, in ms. */
  delayMs: number | undefined;
  artifacts: Artifact[];
  /** What was stored, oldest first, also by the outcome. */
  checkpoints: unknown[];
  progress: unknown[];
  usage: Usage[];
  /** Jobs that were added by steps. */
  added: Added[];
}

const stateAfter = { complete: "completed", continue: "pending", hold: "held" } as const;

/** What was said to a server that does not exist. */
class Recording {
  readonly added: Added[] = [];
  readonly checkpoints: unknown[] = [];
  readonly progress: unknown[] = [];
  readonly usage: Usage[] = [];
  /** Of the step that ended the attempt. */
  stepped: { outcome: keyof typeof stateAfter; resultJson: string } | undefined;

  /** Agrees to everything. What needs a real server is refused as `unimplemented`. */
  readonly transport = createRouterTransport(({ service }) => {
    service(WorkerService, {
      getServerInfo: () => ({}),
      enqueue: (request) => ({ jobId: this.add(request), status: "pending" }),
      enqueueBatch: ({ jobs, batch }) => ({
        jobIds: jobs.map((job) => this.add(job)),
        batchId: batch ? "batch_1" : "",
      }),
      heartbeat: ({ jobs }) => {
        for (const { progressJson, checkpointJson, usage } of Object.values(jobs)) {
          if (progressJson !== "") this.progress.push(JSON.parse(progressJson));
          this.note(checkpointJson, usage);
        }
        return { jobs: Object.fromEntries(Object.keys(jobs).map((id) => [id, { status: "ok" }])) };
      },
      step: ({ jobs, keep, resultJson, checkpointJson, usage, agentStatus }) => {
        this.note(checkpointJson, usage);
        const outcome = agentStatus === "continue" || agentStatus === "hold" ? agentStatus : "complete";
        if (!keep) this.stepped = { outcome, resultJson };
        return { state: keep ? "active" : stateAfter[outcome], jobIds: jobs.map((job) => this.add(job)) };
      },
    });
  });

  private add(request: EnqueueRequest): string {
    return `job_${this.added.push(addedBy(request))}`;
  }

  note(checkpointJson: string, usage: Parameters<typeof usageOf>[0] | undefined): void {
    if (checkpointJson !== "") this.checkpoints.push(JSON.parse(checkpointJson));
    if (usage) this.usage.push(usageOf(usage));
  }
}

/** Without what was not reported. */
function usageOf(message: { [Name in keyof Usage]?: Usage[Name] | bigint }): Usage {
  const names = [
    "inputTokens",
    "outputTokens",
    "cacheCreationTokens",
    "cacheReadTokens",
    "model",
    "provider",
    "costUsd",
  ];
  const given = names.map((name) => [name, message[name as keyof Usage]] as const).filter(([, value]) => value);
  return Object.fromEntries(given.map(([name, value]) => [name, typeof value === "bigint" ? Number(value) : value]));
}

/** A client without a server that remembers which jobs were added, for tests of programs that add jobs. */
export function recorder(): CorvoClient & { readonly added: readonly Added[] } {
  const { transport, added } = new Recording();
  // A refusal of this transport looks like a broken connection, after which a client would try again for 30 s.
  return Object.assign(new CorvoClient({ transport, tries: 1 }), { added });
}

/**
 * Does one job as the worker would, without a server: with its middleware, `onError` and schema, and with payload and result as JSON. Options are
 * those of `enqueue`, for example a checkpoint; `attempt` is the number of this attempt, default 1.
 */
export async function work<Payload, Result>(
  worker: Worker,
  job: JobDefinition<Payload, Result, unknown> | string,
  payload: NoInfer<Payload>,
  options: EnqueueOptions & { attempt?: number } = {},
): Promise<Worked<Result>> {
  const { attempt: number = 1, ...others } = options;
  const request = enqueueRequest(job, payload, others);
  const { queue, payloadJson, checkpointJson, tagsJson, maxRetries = 3, agent } = request;
  const leased = create(FetchBatchJobSchema, {
    ...{ jobId: "job_0", queue, payloadJson, checkpointJson, tagsJson, attempt: number, leaseDuration: 60 },
    ...{
      maxRetries: Math.max(maxRetries, number),
      fence: BigInt(number),
      agent: agent && agentAt(agent, number),
    },
  });
  const said = new Recording();
  const client = new CorvoClient({ transport: said.transport });
  const delivery = new Delivery(new FetchedJob(leased), client, () => {});
  delivery.state = "running";
  const verdict = await attempt(delivery, worker.handlings.get(queue), worker.middleware);
  const { checkpoints, progress, usage, added, stepped } = said;
  const worked = (outcome: Worked["outcome"], resultJson: string, error?: unknown): Worked<Result> => {
    const result = resultJson === "" ? undefined : JSON.parse(resultJson);
    return { outcome, result, error, delayMs: undefined, artifacts: [], checkpoints, progress, usage, added };
  };
  // After a step that ended the attempt, a worker ignores what the handler returns or throws.
  if (stepped) return worked(stepped.outcome, stepped.resultJson);
  const outcome = wordFor(verdict);
  if (verdict.call === "fail") return { ...worked(outcome, "", verdict.thrown), delayMs: verdict.how.retryAfterMs };
  if (verdict.call === "release") {
    said.note(jsonText(verdict.how.checkpoint, "checkpoint"), undefined);
    return { ...worked(outcome, ""), delayMs: verdict.how.delayMs };
  }
  const { resultJson, artifacts = [] } = verdict.fields;
  said.note(verdict.fields.checkpointJson ?? "", verdict.fields.usage);
  return { ...worked(outcome, resultJson), artifacts };
}

function agentAt({ maxIterations, maxCostUsd, iterationTimeout }: AgentConfig, iteration: number) {
  return { maxIterations, maxCostUsd, iterationTimeout, iteration };
}

function wordFor({ call, by }: Verdict): Worked["outcome"] {
  if (by === undefined || by.kind === "done") return call === "fail" ? "fail" : "complete";
  return by.kind;
}
