// Finds out what has become of an error group's jobs. The group's own numbers include retried and deleted jobs.
import { skipToken } from "@connectrpc/connect-query";
import { BulkService } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import type { ErrorGroup } from "@corvo/gen/corvo/v1/stats_pb.js";
import { StepService } from "@corvo/gen/corvo/v1/step_pb.js";
import { FailureReason } from "@corvo/gen/corvo/v1/worker_pb.js";
import { call } from "../../api/call.js";
import { useSession } from "../../api/session.js";
import { usePolledDryRun } from "../../components/act.js";
import { useLive } from "../../live/use-live.js";

const { countJobs, searchJobs } = SearchService.method;
const { bulk } = BulkService.method;
const { listSteps } = StepService.method;

/** A dry run reads each job, so the page checks only this many. The dialog of the retry counts the others. */
const checkedMax = 100;

export interface FailedJobs {
  dead: bigint;
  parked: bigint;
  /** Whether the server has stopped counting, so that there may be more. */
  atLeast: boolean;
  /** How many of them a retry would run. */
  retryable: bigint;
  /** Whether all jobs were checked. Otherwise a retry may run fewer than `retryable`. */
  isExact: boolean;
  /** Whether the error is a reviewer's answer to a question. */
  isRejection: boolean;
}

/** Returns the group's dead and parked jobs, or undefined while they are being counted. */
export function useFailedJobs(group: ErrorGroup): { jobs?: FailedJobs; error: Error | null } {
  const session = useSession();
  const filter = { errorGroup: group.id, state: ["dead", "parked"] };
  const counted = useLive(countJobs, session.may(countJobs) ? { filter, by: ["state"] } : skipToken, { everyMs: 3000 });
  const search = session.may(searchJobs) ? { ...filter, limit: checkedMax } : skipToken;
  const jobIds = useLive(searchJobs, search, { everyMs: 10_000 }).data?.jobs.map(({ id }) => id) ?? [];
  const retry = call(bulk, { action: "retry", jobIds, ifState: filter.state });
  const checked = usePolledDryRun(retry, 10_000, jobIds.length > 0 && session.may(bulk));
  const isRejection = useIsRejection(group, jobIds[0]);
  if (counted.data === undefined) return { error: counted.error };

  const { total, counts, atLeast } = counted.data;
  const inState = (state: string): bigint => counts.find(({ value }) => value === state)?.count ?? 0n;
  const outcome = total === BigInt(jobIds.length) ? checked : undefined;
  const retryable = outcome?.affected ?? total;
  const isExact = outcome !== undefined || total === 0n;
  return {
    jobs: { dead: inState("dead"), parked: inState("parked"), atLeast, retryable, isExact, isRejection },
    error: null,
  };
}

/** Reports whether the group's step has failed in this job because a reviewer has rejected it. */
function useIsRejection({ step }: ErrorGroup, jobId: string | undefined): boolean {
  const request = useSession().may(listSteps) && step !== "" && jobId !== undefined ? { jobId } : skipToken;
  const steps = useLive(listSteps, request, { everyMs: false }).data?.steps ?? [];
  // The group has `*` in place of the numbers and IDs in a step's name.
  const pattern = new RegExp(`^${step.replace(/[^\w*]/g, "\\$&").replace(/\*+/g, ".*")}$`);
  return steps.some(({ name, reason }) => reason === FailureReason.REJECTED && pattern.test(name));
}
