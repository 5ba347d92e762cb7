import { JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import type { JobSummary } from "@corvo/gen/corvo/v1/search_pb.js";
import { Age, JobId, StateMark } from "../../components/data.js";
import type { Column } from "../../components/table.js";
import { useNow } from "../../live/pulse.js";
import { Link } from "../../router/link.js";
import { at } from "../../router/location.js";
import { duration } from "../../words/numbers.js";
import { stateName } from "../../words/states.js";
import { msOf } from "../../words/time.js";
import { summaryText } from "../../words/why.js";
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
const queue: Column<ListedJob> = { title: "Queue", cell: ({ job }) => job.queue };
const state: Column<ListedJob> = {
  title: "State",
  phone: 3,
  cell: ({ job }) => <StateMark state={stateName(job.state)} />,
};
const why: Column<ListedJob> = {
  title: "Why",
  phone: 2,
  className: "why",
  cell: ({ job }) => <Why job={job} />,
};
const tries: Column<ListedJob> = {
  title: "Try",
  number: true,
  cell: ({ job }) => `${job.attempt} / ${Math.max(1, job.maxRetries)}`,
};
const age: Column<ListedJob> = {
  title: "Age",
  number: true,
  phone: 4,
  className: "faint",
  cell: ({ job }) => <Age since={msOf(job.createdAt)} />,
};
const ran: Column<ListedJob> = { title: "Ran", number: true, cell: ({ job }) => <Ran job={job} /> };

export const jobColumns = [id, queue, state, why, tries, age, ran];
/** Where the queue is known. */
export const queueJobColumns = [id, state, why, tries, age, ran];

function Why({ job }: { job: JobSummary }) {
  return summaryText(job, useNow());
}

/** How long the last attempt took, or takes. */
function Ran({ job }: { job: JobSummary }) {
  const now = useNow();
  const start = msOf(job.startedAt);
  if (start === undefined) return <span className="zero">–</span>;
  const end = job.state === JobState.ACTIVE ? now : (msOf(job.completedAt) ?? msOf(job.failedAt));
  if (end === undefined || end < start) return <span className="zero">–</span>;
  return duration(end - start);
}
