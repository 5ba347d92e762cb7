// The table columns for lists of jobs.
import { JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import type { JobSummary } from "@corvo/gen/corvo/v1/search_pb.js";
import { describeEncoded } from "@corvo/protocol/encoded-values";
import { useMemo } from "react";
import { useNow } from "../../api/server-status.js";
import { Age, JobId, StateMark } from "../../components/data.js";
import type { Column } from "../../components/table.js";
import { Link } from "../../router/link.js";
import { at } from "../../router/location.js";
import { attemptsText } from "../../words/attempts.js";
import { ifHidden } from "../../words/hidden.js";
import { optionsIn, optionText } from "../../words/job-options.js";
import { valueAt } from "../../words/json-value.js";
import { duration, money } from "../../words/numbers.js";
import { priorityNames, stateName } from "../../words/states.js";
import { msOf } from "../../words/time.js";
import { shown } from "../../words/untrusted.js";
import { payloadText, summaryText } from "../../words/why.js";
import type { ListedJob } from "./rows.js";

const id: Column<ListedJob> = {
  title: "Job",
  phone: 1,
  cell: ({ job }) => (
    <Link className="row-link" to={at("jobs", job.id)}>
      <JobId id={job.id} />
    </Link>
  ),
};
/** A phone has no room for the queue's column, so the queue's name comes before the ID. */
const idWithQueue: Column<ListedJob> = {
  ...id,
  cell: ({ job }) => (
    <Link className="row-link" to={at("jobs", job.id)}>
      <b className="phone">{job.queue} </b>
      <JobId id={job.id} />
    </Link>
  ),
};
const queue: Column<ListedJob> = { title: "Queue", cell: ({ job }) => job.queue };
const state: Column<ListedJob> = {
  title: "State",
  phone: 3,
  cell: ({ job }) => <StateMark state={stateName(job.state)} />,
};
const why: Column<ListedJob> = {
  title: "Details",
  phone: 2,
  className: "why",
  cell: ({ job }) => <Why job={job} />,
};
const payload: Column<ListedJob> = {
  title: "Payload",
  className: "muted",
  cell: ({ job }) => ifHidden(job, "payload") ?? payloadText(job.payloadJson),
};
const tries: Column<ListedJob> = {
  title: "Attempt",
  number: true,
  cell: ({ job }) => attemptsText(job, "/"),
};
const age: Column<ListedJob> = {
  title: "Age",
  number: true,
  phone: 4,
  className: "faint",
  cell: ({ job }) => <Age since={msOf(job.createdAt)} />,
};
const ran: Column<ListedJob> = { title: "Duration", number: true, cell: ({ job }) => <Ran job={job} /> };

const jobColumns = [idWithQueue, queue, state, why, tries, age, ran];
/** The columns for a list of jobs that are all in the same queue. */
export const queueJobColumns = [id, state, why, tries, age, ran];

const none = <span className="zero">–</span>;
const upTo = (pixels: number): string => `minmax(0, ${pixels}px)`;

/** The columns that the list of all jobs can show after the ID. */
const choices: readonly Column<ListedJob>[] = [
  { ...queue, width: upTo(148) },
  { ...state, width: "96px" },
  { ...why, width: "minmax(80px, 1fr)" },
  { ...payload, width: "minmax(0, 1fr)" },
  { title: "Priority", width: upTo(64), cell: ({ job }) => priorityNames[job.priority] ?? job.priority },
  { title: "Worker", width: upTo(120), cell: ({ job }) => job.workerId || none },
  { title: "Unique key", width: upTo(140), cell: ({ job }) => job.uniqueKey || none },
  { title: "Group", width: upTo(120), cell: ({ job }) => job.flow?.group || none },
  { title: "Sequence", width: upTo(140), cell: ({ job }) => job.flow?.sequence?.key || none },
  { title: "Options", width: upTo(180), cell: ({ job }) => optionsIn(job.options).map(optionText).join(", ") || none },
  { title: "Cost", width: upTo(64), number: true, cell: ({ job }) => (job.costUsd > 0 ? money(job.costUsd) : none) },
  {
    title: "Iteration",
    width: upTo(72),
    number: true,
    cell: ({ job: { agent } }) =>
      agent ? [agent.iteration, ...(agent.maxIterations ? [agent.maxIterations] : [])].join("/") : none,
  },
  { ...tries, width: "52px" },
  { ...age, width: "64px" },
  { ...ran, width: "64px" },
];
export const columnNames = choices.map(({ title }) => title);
export const usualColumns = jobColumns.slice(1).map(({ title }) => title);

/** Returns true if a column shows a tag or a part of the payload. */
export const isValueColumn = (name: string): boolean => /^(payload|tag)(\.[^.\s]+)+$/.test(name);

export function columnsNamed(names: readonly string[]): Column<ListedJob>[] {
  const named = (name: string): Column<ListedJob> =>
    choices.find(({ title }) => title === name) ?? {
      title: name,
      width: upTo(150),
      cell: ({ job }) =>
        name.startsWith("tag.") ? (
          <Value json={job.tagsJson} name={name} />
        ) : (
          (ifHidden(job, "payload") ?? <Value json={job.payloadJson} name={name} />)
        ),
    };
  return [{ ...idWithQueue, width: "122px" }, ...names.map(named)];
}

function Value({ json, name }: { json: string; name: string }) {
  const value = useMemo(() => {
    const [source, ...path] = name.split(".");
    return valueAt(json, source === "tag" ? [path.join(".")] : path);
  }, [json, name]);
  return value === undefined ? none : <span title={value}>{value}</span>;
}

/** Why the job is waiting or has failed. A job with nothing to explain shows the start of its payload instead. */
function Why({ job }: { job: JobSummary }) {
  const text = summaryText(job, useNow());
  if (text !== "") return shown(text);
  return <span className="mono faint">{describeEncoded(job.payloadJson) ?? job.payloadJson.slice(0, 200)}</span>;
}

/** How long the last attempt took, or takes. */
function Ran({ job }: { job: JobSummary }) {
  const now = useNow();
  const start = msOf(job.startedAt);
  if (start === undefined) return none;
  const end = job.state === JobState.ACTIVE ? now : (msOf(job.completedAt) ?? msOf(job.failedAt));
  if (end === undefined || end < start) return none;
  return duration(end - start);
}
