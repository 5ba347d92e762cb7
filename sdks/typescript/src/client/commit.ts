// Commits, which save a checkpoint, report usage and enqueue child jobs in one atomic request.
import type { MessageInitShape } from "@bufbuild/protobuf";
import type { CommitRequestSchema, EnqueueRequest } from "@corvo/gen/corvo/v1/worker_pb.js";
import { newRequestId } from "../core/calls.js";
import type { CorvoError } from "../core/errors.js";
import { jsonText } from "../core/json.js";
import { type Usage, usageReport } from "../jobs/agent.js";
import { encodeReports, type LimitReportOptions } from "../jobs/limit-reports.js";
import { resultFields } from "../jobs/outcome.js";
import { checkedRequests, type JobToAdd } from "../jobs/requests.js";
import type { LeaseOptions } from "./client-options.js";

/** The changes that a commit makes. Either all of them take effect, or none does. */
export interface CommitOptions<Payloads extends readonly unknown[] = readonly unknown[]> {
  /**
   * The jobs to enqueue, at most 10,000 and 15 MiB. They become children of this job unless they have a `parentId`, and
   * they cannot have `dependsOn`.
   */
  jobs?: { readonly [I in keyof Payloads]: JobToAdd<Payloads[I]> };
  /** State for the next attempt or iteration, at most 4 MB as JSON. By default, the previous checkpoint is kept. */
  checkpoint?: unknown;
  /** The tokens and cost that were used since the last report. */
  usage?: Usage;
  /** True keeps the job running. By default, the commit completes the job. */
  keep?: boolean;
  /** The job's result, at most 4 MB of JSON by default. You cannot combine it with `keep`. */
  result?: unknown;
  /** True skips the remaining steps of the job's chain. You cannot combine it with `keep`. */
  exitChain?: boolean;
  /**
   * `continue` asks for another iteration, and `hold` asks for approval. You cannot combine it with
   * `keep`.
   */
  agentStatus?: "done" | "continue" | "hold";
  /** Tells the approver why the job is held, in at most 4 KiB. */
  holdReason?: string;
}

/** The result of a commit. */
export interface Committed {
  /**
   * The job's state after the commit. With `keep`, it is `active` unless a budget has stopped the job. It is `pending` if
   * an agent job waits for its next iteration.
   */
  state: "completed" | "active" | "pending" | "held" | "cancelled";
  /** The IDs of the enqueued jobs, in order. For a duplicate, this is the ID of the existing job. */
  jobIds: string[];
}

/**
 * Sends a request that ends a job. Only the server knows how large a result may be. If it rejects the result, the request
 * is sent again with the reason in its place, because another attempt would repeat the job's work.
 */
export function sendResult<Request extends { resultJson?: string }, Response>(
  request: Request,
  send: (request: Request) => Promise<Response>,
): Promise<Response> {
  return send(request).catch((error: CorvoError) => {
    const isTooLarge = error.reason === "TOO_LARGE" && (!error.field || error.field === "result_json");
    if (!isTooLarge || !request.resultJson) throw error;
    return send({ ...request, resultJson: "", resultError: error.message });
  });
}

export async function commitRequest(
  id: string,
  commit: CommitOptions & LeaseOptions & LimitReportOptions,
): Promise<MessageInitShape<typeof CommitRequestSchema> & { jobs: EnqueueRequest[] }> {
  return {
    jobId: id,
    jobs: await checkedRequests(commit.jobs ?? []),
    checkpointJson: jsonText(commit.checkpoint, "checkpoint"),
    ...resultFields(commit.result),
    keep: commit.keep ?? false,
    stepStatus: commit.exitChain ? "exit" : "",
    agentStatus: commit.agentStatus ?? "",
    holdReason: commit.holdReason ?? "",
    usage: usageReport(commit.usage),
    limits: encodeReports(commit.limits),
    fence: BigInt(commit.fence ?? 0),
    requestId: commit.requestId ?? newRequestId(),
  };
}
