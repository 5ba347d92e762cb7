// Finds the period that a job search is about.
import { type Term, whereFilter } from "@corvo/sdk/where";
import type { Query } from "./query.js";

/** The times of a job that a search can name. */
export const jobTimes = [
  { value: "created", label: "Were enqueued" },
  { value: "started", label: "Started their latest attempt" },
  { value: "completed", label: "Were completed" },
  { value: "scheduled", label: "Are scheduled to run" },
];

export interface Period {
  /** One of `jobTimes`. */
  time: string;
  fromMs?: number;
  toMs?: number;
}

const timeOf = ({ name }: Term): string => (name === "age" ? "created" : name);

export const isAboutTime = (term: Term): boolean => jobTimes.some(({ value }) => value === timeOf(term));

/** Returns the period of the first of a job's times that the query names. */
export function periodOf({ terms, nowMs }: Query): Period {
  const first = terms.find(isAboutTime);
  const period: Period = { time: first ? timeOf(first) : "created" };
  for (const term of terms.filter((each) => timeOf(each) === period.time)) {
    const [[field, bound]] = Object.entries(whereFilter(term.text, nowMs));
    const ms = term.name === "age" ? Math.floor(Date.parse(String(bound)) / 1000) * 1000 : Date.parse(term.value);
    period[field.endsWith("_after") ? "fromMs" : "toMs"] = ms;
  }
  return period;
}
