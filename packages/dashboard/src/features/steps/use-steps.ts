// Loads a job's steps and keeps them up to date. Steps cause no events, so they are polled. Each request passes the
// previous cursor, and therefore only transfers the records that have changed.
import { createClient } from "@connectrpc/connect";
import { type StepRecord, StepService, type UnreadSignal } from "@corvo/gen/corvo/v1/step_pb.js";
import { queryOptions, type UseQueryResult, useQueries, useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import { transport } from "../../api/transport.js";
import { isOpen } from "../../words/steps.js";

export interface JobSteps {
  /** The records in the order of their creation. The array is replaced only when a record has changed. */
  steps: readonly StepRecord[];
  unreadSignals: readonly UnreadSignal[];
  cursor: string;
}

export const noSteps: JobSteps = { steps: [], unreadSignals: [], cursor: "" };
const service = createClient(StepService, transport);

async function readChanges(jobId: string, known: JobSteps, signal: AbortSignal): Promise<JobSteps> {
  const page = await service.listSteps({ jobId, cursor: known.cursor }, { signal });
  let steps = page.restarted ? [] : known.steps;
  if (page.steps.length > 0) {
    const byName = new Map([...steps, ...page.steps].map((step) => [step.name, step]));
    steps = [...byName.values()].sort((a, b) => a.createdVersion - b.createdVersion);
  }
  const next = { steps, unreadSignals: page.unreadSignals, cursor: page.cursor };
  return page.hasMore ? await readChanges(jobId, next, signal) : next;
}

const stepsQuery = (jobId: string, everyMs: number | false) =>
  queryOptions({
    queryKey: ["steps", jobId],
    queryFn: ({ client, queryKey, signal }) =>
      readChanges(jobId, client.getQueryData<JobSteps>(queryKey) ?? noSteps, signal),
    // The server cancels a finished job's open steps in portions, so they can still change.
    refetchInterval: ({ state }) => everyMs || (state.data?.steps.some(isOpen) && 2000),
    gcTime: 0,
    structuralSharing: false,
  });

export function useSteps(jobId: string, everyMs: number | false) {
  return useQuery(stepsQuery(jobId, everyMs));
}

/** The steps of child jobs by job ID. A child has the request's error instead, or nothing while it is loading. */
export type ChildSteps = ReadonlyMap<string, readonly StepRecord[] | Error | null>;

const combine = (results: UseQueryResult<JobSteps>[]) => results.map(({ data, error }) => data?.steps ?? error);

export function useChildSteps(jobIds: readonly string[]): ChildSteps {
  const results = useQueries({ queries: jobIds.map((id) => stepsQuery(id, 2000)), combine });
  return useMemo(() => new Map(jobIds.map((id, i) => [id, results[i]])), [jobIds, results]);
}
