import type { MessageInitShape } from "@bufbuild/protobuf";
import type { EnqueueRequest, StepRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { usageWords } from "./agent.js";
import type { LeaseOptions } from "./client-options.js";
import { jsonText } from "./json.js";
import { checkedRequests, newRequestId } from "./requests.js";
import type { JobToAdd } from "./work-calls.js";

/** What a model call, or anything else that costs, used. */
export interface Usage {
  inputTokens?: number;
  outputTokens?: number;
  /** Tokens written to a prompt cache. */
  cacheCreationTokens?: number;
  /** Tokens read from a prompt cache. */
  cacheReadTokens?: number;
  model?: string;
  provider?: string;
  /** In US dollars, 0 to 1,000,000. Default 0. */
  costUsd?: number;
}

/** One step of a job: applied whole or not at all. */
export interface StepOptions<Payloads extends readonly unknown[] = readonly unknown[]> {
  /** Jobs to add, at most 10,000 and 15 MiB, without `dependsOn`; children of this one unless `parentId` says otherwise. */
  jobs?: { readonly [I in keyof Payloads]: JobToAdd<Payloads[I]> };
  /** For the next attempt or iteration, at most 256 KiB as JSON. Default: the stored one stays. */
  checkpoint?: unknown;
  /** Since the last report. */
  usage?: Usage;
  /** The job stays with its worker. Default false: it is completed. */
  keep?: boolean;
  /** At most 256 KiB as JSON. Not with `keep`. */
  result?: unknown;
  /** Ends the chain of the job: no next step follows. Not with `keep`. Default false. */
  exitChain?: boolean;
  /** Agent jobs: `continue` or `hold`. Not with `keep`. */
  agentStatus?: "done" | "continue" | "hold";
  /** With `hold`: why a person has to decide, at most 4 KiB. */
  holdReason?: string;
}

export interface Stepped {
  /** `active`: kept. `pending`: the next iteration waits. `cancelled`: kept, but over its budget. */
  state: "completed" | "active" | "pending" | "held" | "cancelled";
  /** Of the jobs that were added, in their order; for a duplicate the holder's. */
  jobIds: string[];
}

export async function stepRequest(
  id: string,
  step: StepOptions & LeaseOptions,
): Promise<MessageInitShape<typeof StepRequestSchema> & { jobs: EnqueueRequest[] }> {
  return {
    jobId: id,
    jobs: await checkedRequests(step.jobs ?? []),
    checkpointJson: jsonText(step.checkpoint, "checkpoint"),
    resultJson: jsonText(step.result, "result"),
    keep: step.keep ?? false,
    stepStatus: step.exitChain ? "exit" : "",
    agentStatus: step.agentStatus ?? "",
    holdReason: step.holdReason ?? "",
    usage: usageWords(step.usage),
    fence: BigInt(step.fence ?? 0),
    requestId: step.requestId ?? newRequestId(),
  };
}
