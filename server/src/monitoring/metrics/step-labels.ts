// Chooses the values of the `step` label. Applications can put anything into a step's name, and Prometheus stores every
// series that it has ever seen. Each queue is therefore limited to a fixed number of label values, and keeps the same
// values until the process exits.

import { type StepGroup, waitKindName } from "@corvo/engine";

export const stepLabelsMax = 40;
/**
 * If only one job is waiting at a step, the step's name probably contains an ID. Such a step gets its own label value
 * only while fewer than half of the queue's values are in use.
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

/** The series of each queue, keyed by an object that lives as long as the queue. */
const seriesOfQueues = new WeakMap<object, Map<string, StepSeries>>();

/** Returns the current values of a queue's series. A step without jobs keeps its series, which then reports 0. */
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
