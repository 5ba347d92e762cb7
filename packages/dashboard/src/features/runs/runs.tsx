// The page that lists agent jobs.
import { SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { call } from "../../api/call.js";
import { corvo, flag } from "../../api/shell.js";
import { Bar } from "../../components/data.js";
import { Segments } from "../../components/form.js";
import { PageHead } from "../../components/page-head.js";
import { Empty, Loaded } from "../../components/panel-state.js";
import { type Column, DataTable } from "../../components/table.js";
import { useQueryParameter } from "../../router/location.js";
import { count, exact, money } from "../../words/numbers.js";
import { jobColumns } from "../jobs/columns.js";
import { More, NewJobsButton } from "../jobs/list.js";
import type { ListedJob } from "../jobs/rows.js";
import { useJobs } from "../jobs/use-jobs.js";

const choices = [
  { value: "", label: "All" },
  { value: "active,pending,retrying,scheduled,waiting,rolling_back", label: "In progress" },
  { value: "held", label: "Held" },
  { value: "parked", label: "Parked" },
  { value: "completed,dead,cancelled", label: "Finished" },
];

/** Lists agent jobs with their progress and cost. */
export default function RunsPage() {
  const [states, setStates] = useQueryParameter("state");
  const request = { agent: true, state: states.split(",").filter(Boolean) };
  const found = useJobs(request, `agent:true ${states}`);
  const { list, jobs, facts } = found;
  const held = jobs?.filter(({ job }) => job.holds.length > 0).length ?? 0;
  const where = `agent:true${states === "" ? "" : ` state:${states}`}`;
  return (
    <>
      <PageHead
        title="Agent runs"
        call={call(SearchService.method.searchJobs, request, corvo("list", ...flag("where", where)))}
        summary={
          facts && (
            <>
              <b>
                {facts.totalAtLeast ? "At least " : ""}
                {count(facts.total, "agent job")}.
              </b>{" "}
              {held > 0 && `${exact(held)} of those listed ${held === 1 ? "is" : "are"} waiting for approval.`}
            </>
          )
        }
      >
        <Segments label="State" value={states} choices={choices} onChoose={setStates} />
      </PageHead>
      <div className="job-list">
        <NewJobsButton found={found} />
        <Loaded query={{ ...list, data: jobs }}>
          {(rows) =>
            rows.length === 0 ? (
              <Empty
                title={states === "" ? "No agent runs yet" : "No agent runs in this state"}
                command={states === "" ? "corvo enqueue research '{}' --agent-max-iterations 8" : undefined}
              >
                Agent jobs run in iterations, with limits on their number and cost. They appear here.
              </Empty>
            ) : (
              <>
                <DataTable
                  label="Runs, newest first"
                  layout="t-runs"
                  columns={columns}
                  rows={rows}
                  onDrawn={found.onDrawn}
                  idOf={({ job }) => job.id}
                  rowClass={({ gone }) => (gone ? "gone" : "")}
                />
                <More list={list} />
              </>
            )
          }
        </Loaded>
      </div>
    </>
  );
}

const [id, queue, state, why, , age] = jobColumns;
const columns: Column<ListedJob>[] = [
  id,
  queue,
  state,
  why,
  {
    title: "Iteration",
    className: "pair",
    cell: ({ job: { agent } }) =>
      agent && <Used used={agent.iteration} limit={agent.maxIterations} text={(value) => String(value)} />,
  },
  {
    title: "Cost",
    phone: 4,
    className: "pair",
    cell: ({ job: { agent } }) => agent && <Used used={agent.totalCostUsd} limit={agent.maxCostUsd} text={money} />,
  },
  { ...age, phone: undefined },
];

/** How much of a limit a run has used. 0: there is no limit. */
function Used({ used, limit, text }: { used: number; limit: number; text(value: number): string }) {
  return (
    <>
      {limit > 0 ? <Bar share={used / limit} tone={used >= limit ? "held" : undefined} /> : <span />}
      <span className="n">
        {text(used)}
        {limit > 0 && <span className="u"> / {text(limit)}</span>}
      </span>
    </>
  );
}
