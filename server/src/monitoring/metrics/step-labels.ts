// Chooses the values of the `step` label in the metrics. Applications can put anything into a step's name, and
// Prometheus stores every series that it has ever seen. Each queue is therefore limited to a fixed number of label
// values. Once a step has a label value, it keeps that value until the process exits.

import { type StepGroup, waitKindName } from "@corvo/engine";

export const stepLabelsMax = 40;
/**
 * A step with only one waiting job probably has a unique ID in its name, and such names must not use up a queue's
 * `stepLabelsMax` metric label values. These steps therefore get their own label value only while the queue uses fewer
 * than this many values.
 */
const singleJobLabelsMax = stepLabelsMax / 2;
export const otherSteps = "_other";

export interface StepSeries {
  step: string;
  waitingFor: string;
  jobs: number;
  /** When the longest wait started, in Unix milliseconds. It is Infinity if no job is waiting. */
  sinceMs: number;
}

/**
 * For each queue, the metrics about jobs that are waiting at a workflow step. The key is an object that exists as long
 * as the queue does, so a deleted queue's entry is garbage-collected.
 */
const seriesOfQueues = new WeakMap<object, Map<string, StepSeries>>();

/**
 * Returns a queue's metric series for the jobs that are waiting at each step. A step that no longer has waiting jobs
 * keeps its series, which then reports 0.
 */
export function stepSeries(queue: object, groups: Iterable<StepGroup>): Iterable<StepSeries> {
  const all = seriesOfQueues.get(queue) ?? new Map<string, StepSeries>();
  seriesOfQueues.set(queue, all);
  for (const series of all.values()) Object.assign(series, { jobs: 0, sinceMs: Infinity });
  for (const { pattern, kind, sinceMs } of [...groups].sort((a, b) => b.sinceMs.size - a.sinceMs.size)) {
    const hasRoom = all.size < (sinceMs.size > 1 ? stepLabelsMax : singleJobLabelsMax);
    const step = pattern !== "" && (hasRoom || all.has(`${kind}${pattern}`)) ? pattern : otherSteps;
    const series = all.get(`${kind}${step}`) ?? { step, waitingFor: waitKindName(kind), jobs: 0, sinceMs: Infinity };
    all.set(`${kind}${step}`, series);
    series.jobs += sinceMs.size;
    series.sinceMs = Math.min(series.sinceMs, sinceMs.at(0));
  }
  return all.values();
}
