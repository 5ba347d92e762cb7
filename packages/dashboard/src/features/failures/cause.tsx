// Shows the details of one error group.
import { JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import { type ErrorFact, type ErrorGroup, StatsService } from "@corvo/gen/corvo/v1/stats_pb.js";
import { type FormEvent, useEffect, useRef, useState } from "react";
import { call } from "../../api/call.js";
import { corvo } from "../../api/shell.js";
import { useAct } from "../../components/act.js";
import { ActionButton } from "../../components/button.js";
import { Bar } from "../../components/data.js";
import { TextField } from "../../components/form.js";
import { JobLink } from "../../components/job-link.js";
import { Loaded } from "../../components/panel-state.js";
import { type Column, DataTable } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { Link } from "../../router/link.js";
import { jobsWhere } from "../../words/addresses.js";
import { exactly, keyText } from "../../words/conditions.js";
import { exact } from "../../words/numbers.js";
import { failureWords } from "../../words/workflows.js";
import { BreakerOffer } from "./breaker-offer.js";
import { Messages } from "./messages.js";
import { NextSteps } from "./next-steps.js";

const { setErrorGroup } = StatsService.method;

/** The details of an error group: its latest error and the actions for its dead and parked jobs. */
export function Cause({ group, isChosen }: { group: ErrorGroup; isChosen: boolean }) {
  const details = useRef<HTMLElement>(null);
  // The details follow the list, which can be longer than the screen.
  useEffect(() => {
    if (isChosen) details.current?.scrollIntoView({ block: "nearest" });
  }, [isChosen]);
  return (
    <>
      <section ref={details} className="band beside act-first" aria-label="Selected error">
        <div className="w4">
          <Messages group={group.id} />
          <Differences group={group} />
        </div>
        <div className="w2">
          <div className="cap">
            <h2>Next steps</h2>
            <Link className="t-12 link" to={jobsWhere(`error_group:${group.id}`)}>
              View jobs
            </Link>
          </div>
          <NextSteps group={group} />
          <BreakerOffer group={group} />
        </div>
      </section>
      <section className="band beside" aria-label="Latest error and note">
        <div className="w4">
          <LatestError group={group} />
        </div>
        <div className="w2">
          <Note group={group} />
        </div>
      </section>
    </>
  );
}

/** A note on the error group that all users can see. */
function Note({ group: { id, note } }: { group: ErrorGroup }) {
  const act = useAct();
  const [text, setText] = useState(note);
  const keep = call(
    setErrorGroup,
    { id, note: text },
    text === "" ? `${corvo("error", "note", id)} ''` : corvo("error", "note", id, text),
  );
  const save = (event: FormEvent): void => {
    event.preventDefault();
    void act(keep, { done: "Note saved" });
  };
  return (
    <form className="labelled" onSubmit={save}>
      <TextField
        label="Note for your team"
        placeholder="What did you find out?"
        value={text}
        onText={setText}
        maxLength={1000}
      />
      {text !== note && (
        <ActionButton call={keep} type="submit">
          Save note
        </ActionButton>
      )}
    </form>
  );
}

function LatestError({ group: { lastJobId, sample, kind } }: { group: ErrorGroup }) {
  const job = useLive(JobService.method.getJob, { jobId: lastJobId }, { everyMs: false });
  return (
    <>
      <div className="cap">
        <h2>Latest error</h2>
        <span className="t-12 muted">
          {failureWords[kind]} <JobLink id={lastJobId} />
        </span>
      </div>
      <Loaded query={job}>
        {({ job: found }) => {
          const error = found?.errors.at(-1);
          return <pre className="trace">{error ? `${error.error}\n${error.backtrace}` : sample}</pre>;
        }}
      </Loaded>
    </>
  );
}

/** Shows what the jobs in an error group have in common that other jobs do not. */
function Differences({ group: { id } }: { group: ErrorGroup }) {
  const comparison = useLive(StatsService.method.compareErrorGroup, { id }, { everyMs: 60_000 });
  return (
    <Loaded query={comparison}>
      {({ facts, failed, completed }) => {
        // What a single job has, like its own file, explains nothing.
        const shared = facts.filter((fact) => Math.round(fact.failed * Number(failed)) > 1);
        return (
          <>
            <div className="cap">
              <h2>What the failed jobs have in common</h2>
              <span className="t-12 muted">
                {exact(failed)} had this error, compared with {exact(completed)} that completed without it
              </span>
            </div>
            {shared.length === 0 ? (
              <p className="muted">
                {completed === 0 ? "This queue has no other completed jobs to compare with." : "Nothing stands out."}
              </p>
            ) : (
              <DataTable
                label="Differences"
                layout="t-diff"
                rows={shared}
                idOf={({ name, value }) => `${name} ${value}`}
                columns={columns(id)}
              />
            )}
          </>
        );
      }}
    </Loaded>
  );
}

/** Returns a compared field's name as a search takes it. */
function conditionName(name: string): string {
  return name.startsWith("tags.") ? `tag.${keyText(name.slice("tags.".length))}` : name;
}

const columns = (group: string): Column<ErrorFact>[] => [
  { title: "Field", className: "muted", cell: ({ name }) => conditionName(name) },
  { title: "Value", cell: ({ value }) => <b title={value}>{value}</b> },
  { title: "% of failed", className: "pair", cell: ({ failed }) => <Share share={failed} hot /> },
  { title: "% of completed", className: "pair", cell: ({ completed }) => <Share share={completed} /> },
  {
    title: "Filter",
    quiet: true,
    cell: ({ name, value }) => (
      <Link
        className="btn quiet"
        aria-label={`Filter by ${name} ${value}`}
        to={jobsWhere(`error_group:${group} ${conditionName(name)}:${exactly(value)}`)}
      >
        Filter
      </Link>
    ),
  },
];

function Share({ share, hot }: { share: number; hot?: boolean }) {
  return (
    <>
      <Bar share={share} tone={hot && share > 0.5 ? "dead" : undefined} />
      <span className="n">{Math.round(share * 100)} %</span>
    </>
  );
}
