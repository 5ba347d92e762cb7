// The panel with a job's options and cost.
import type { Flow, Sequence } from "@corvo/gen/corvo/v1/flow_pb.js";
import type { Job } from "@corvo/gen/corvo/v1/job_pb.js";
import { useNow } from "../../api/server-status.js";
import { type Fact, FactList } from "../../components/fact-list.js";
import { JobLink } from "../../components/job-link.js";
import { Link } from "../../router/link.js";
import { at, withQuery } from "../../router/location.js";
import { jobsWhere, limitAt } from "../../words/addresses.js";
import { attemptsText } from "../../words/attempts.js";
import { inQuotes, keyText } from "../../words/conditions.js";
import { keyName, modeName } from "../../words/flow.js";
import { optionsIn } from "../../words/job-options.js";
import { duration, exact, money } from "../../words/numbers.js";
import { priorityNames } from "../../words/states.js";
import { clock, msOf } from "../../words/time.js";
import { objectOf, shown, valueText } from "../../words/untrusted.js";
import { cancelWords } from "../../words/workflows.js";

/** These options have a row or a panel that also shows their defaults or links to related jobs. */
const shownElsewhere = [
  "priority",
  "max-retries",
  "retry-backoff",
  "retry-base-delay",
  "retry-max-delay",
  "flow",
  "agent",
];

/** Shows the options with which a job was enqueued, and what it has cost. */
export function JobFacts({ job }: { job: Job }) {
  const now = useNow();
  const time = (value: Job["createdAt"]): string | undefined => {
    const ms = msOf(value);
    return ms === undefined ? undefined : clock(ms, now);
  };
  const base = duration(Number(job.retryBaseDelayMs));
  const delays: Record<string, string> = { none: "none", fixed: base };
  const upTo = job.retryMaxDelayMs > 0n ? `to ${duration(Number(job.retryMaxDelayMs))}` : "with no maximum";
  const backoff = job.maxRetries > 1 && (delays[job.retryBackoff] ?? `${base} ${upTo}`);
  const rows: Fact[] = [
    ["Retried as", job.retriedAs && <JobLink id={job.retriedAs} />],
    ["Undoes", job.undoing?.name],
    ["Cancelled by", cancelWords[job.cancelCause]],
    ["Point of no return", job.pointOfNoReturn],
    ["Priority", priorityNames[job.priority] ?? String(job.priority)],
    ["Tags", job.tagsJson.length > 2 && <Tags key="tags" json={job.tagsJson} />],
    ["Creator", job.creator && <span className="mono">{job.creator}</span>],
    ["Stable key", job.stableKey !== job.id && <span className="mono">{job.stableKey}</span>],
    ["Idempotency key", job.idempotencyKey && <span className="mono">{job.idempotencyKey}</span>],
    ["Unique key", job.uniqueKey && <span className="mono">{job.uniqueKey}</span>],
    ...(job.flow ? flowRows(job.queue, job.flow) : []),
    // The server does not count an attempt while it is suspended.
    ["Attempts", job.awaited ? job.attempt + 1 : attemptsText(job)],
    ...optionsIn(job.options, shownElsewhere).map(({ label, text }): Fact => [label, shown(text, 200)]),
    ["Retry backoff", backoff],
    ["Worker", job.workerId && [job.workerId, job.hostname].filter(Boolean).join(", ")],
    ["Lease expires", time(job.leaseExpiresAt)],
    ["Scheduled for", !job.awaited && time(job.scheduledAt)],
    ["Expires", time(job.expireAt)],
    [job.undoing ? "Workflow" : "Parent", job.parentId && <JobLink id={job.parentId} step={job.parentStep} />],
    [
      "Parent's step",
      !job.undoing && job.parentStep && (
        <Link className="link" to={withQuery(at("jobs", job.parentId), { step: job.parentStep })}>
          {job.parentStep}
        </Link>
      ),
    ],
    ["Chain", job.chainId && placeInChain(job.chainStep ?? 0)],
    ["Batch", job.batchId && <Link to={at("batches", job.batchId)}>{job.batchId}</Link>],
    ["Schedule", job.scheduleId],
    ["Cost", job.costUsd > 0 && money(job.costUsd)],
  ];
  return <FactList className="w2" facts={rows} />;
}

/** Returns the rows for a job's group, limits and sequence. Each links to the other jobs that share it. */
function flowRows(queue: string, { group, limits, sequence }: Flow): Fact[] {
  const jobsWith = (name: string, value: string) => (
    <Link className="link" to={jobsWhere(`queue:${inQuotes(queue)} ${name}:${inQuotes(value)}`)}>
      {value}
    </Link>
  );
  const limitRow = ({ name, key, cost = 1 }: Flow["limits"][number]): Fact => [
    `Limit ${name}`,
    <>
      <Link className="link" to={limitAt(name, key)}>
        {keyName(key)}
      </Link>
      {cost !== 1 && `, cost ${exact(cost)}`}
    </>,
  ];
  return [
    ["Group", group && jobsWith("group", group)],
    ...limits.map(limitRow),
    [
      "Sequence",
      sequence && (
        <>
          {jobsWith("sequence", sequence.key)}, {sequenceText(sequence)}
        </>
      ),
    ],
  ];
}

function sequenceText({ mode, maxDelayMs, size, holdOnFailure }: Sequence): string {
  const parts = [
    modeName(mode),
    maxDelayMs > 0n && `delayed by at most ${duration(Number(maxDelayMs))}`,
    size > 0 && `up to ${exact(size)} items`,
    holdOnFailure && "held on failure",
  ];
  return parts.filter(Boolean).join(", ");
}

const tagsShown = 100;

/** Tags should be an object of texts, but the server takes any JSON. */
function Tags({ json }: { json: string }) {
  const object = objectOf(json);
  if (object === undefined) return <span className="mono">{shown(json, 200)}</span>;
  const tags = Object.entries(object);
  return (
    <span className="tags">
      {tags.slice(0, tagsShown).map(([name, value]) => (
        <Tag key={name} name={name} value={value} />
      ))}
      {tags.length > tagsShown && ` and ${exact(tags.length - tagsShown)} more`}
    </span>
  );
}

function Tag({ name, value }: { name: string; value: unknown }) {
  const words = (
    <>
      <span className="k">{shown(name, 200)}</span>
      {shown(valueText(value), 200)}
    </>
  );
  if (typeof value === "object") return <span className="chip plain">{words}</span>;
  return (
    <Link className="chip plain" to={jobsWhere(`tag.${keyText(name)}:${inQuotes(String(value))}`)}>
      {words}
    </Link>
  );
}

function placeInChain(step: number): string {
  if (step >= 0) return `step ${step + 1}`;
  return step === -1 ? "on exit" : "on failure";
}
