// Loads one job, and keeps it up to date.
import { Code, ConnectError } from "@connectrpc/connect";
import { skipToken } from "@connectrpc/connect-query";
import { AgentService } from "@corvo/gen/corvo/v1/agent_pb.js";
import { EventService } from "@corvo/gen/corvo/v1/event_pb.js";
import { ExplainService } from "@corvo/gen/corvo/v1/explain_pb.js";
import { type Job, JobService, JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import type { UseQueryResult } from "@tanstack/react-query";
import { useEffect, useMemo, useRef } from "react";
import { pollMs, useLive } from "../../live/use-live.js";
import { usePolledJobs } from "../../live/use-polled.js";
import { isFinished } from "../../words/states.js";
import { noSteps, useSteps } from "../steps/use-steps.js";

const eventsShown = 500;

/** Loads a job with its events and explanation. Once the job has finished, only its summary is polled. */
export function useJob(id: string) {
  const found = useLive(JobService.method.getJob, { jobId: id }, { everyMs: false });
  // Only those who may search get the summary.
  const summary = usePolledJobs([id]).get(id);
  const isSettled = summary === null || (summary !== undefined && isFinished(summary.state));
  const polling = { everyMs: !isSettled && pollMs };
  const history = useLive(
    EventService.method.listEvents,
    { jobIds: [id], newestFirst: true, limit: eventsShown },
    polling,
  );
  const explained = useLive(ExplainService.method.explainJob, { jobId: id }, polling);
  useReadAgain(history, summary);
  useReadAgain(explained, summary);

  // A job can have megabytes, so it is read again only if an event is newer, or if the summary has another state.
  const events = useMemo(() => history.data?.events.toReversed() ?? [], [history.data]);
  const latest = events.at(-1);
  const isOld = latest !== undefined && found.data !== undefined && latest.index > found.data.logIndex;
  const differs = found.data !== undefined && summary?.state !== found.data.job?.state;
  useReadAgain(found, isOld ? latest.seq : undefined);
  useReadAgain(found, differs ? summary : undefined);
  // The list has only the first events, so once it is full, it no longer tells when the job reports progress.
  const hasAllEvents = events.length < eventsShown;
  useReadAgain(found, !hasAllEvents && summary?.state === JobState.ACTIVE ? history.dataUpdatedAt : undefined);
  const isDeleted = found.data !== undefined && isNotFound(found.error);
  return { found, explained, events, hasAllEvents, isDeleted, job: isDeleted ? undefined : found.data?.job };
}

/** Loads a job's steps and iterations. They are refetched whenever the job changes, and polled until it finishes. */
export function useRun(jobId: string, job: Job | undefined) {
  const isLive = job !== undefined && !isFinished(job.state);
  const steps = useSteps(jobId, isLive && (job.state === JobState.ACTIVE ? 500 : pollMs));
  const iterations = useLive(AgentService.method.listIterations, job?.agent ? { jobId } : skipToken, {
    everyMs: isLive && pollMs,
  });
  useReadAgain(steps, job);
  useReadAgain(iterations, job?.agent && job);
  return {
    ...(steps.data ?? noSteps),
    iterations: iterations.data?.iterations,
    error: steps.error ?? iterations.error,
  };
}

const isNotFound = (error: unknown): boolean => error !== null && ConnectError.from(error).code === Code.NotFound;

/**
 * Refetches once for each new `cause`. It waits for a request in flight, because that request may predate the change.
 */
function useReadAgain({ isFetching, error, refetch }: UseQueryResult<unknown, unknown>, cause: unknown): void {
  const seen = useRef<unknown>(undefined);
  useEffect(() => {
    if (isFetching || cause === undefined) return;
    if (seen.current !== cause) {
      seen.current = cause;
      return void refetch();
    }
    if (error === null || isNotFound(error)) return;
    const timer = setTimeout(refetch, pollMs);
    return () => clearTimeout(timer);
  }, [isFetching, error, refetch, cause]);
}
