// The page that lists batches, and the components for a batch's state and progress.
import { type Batch, BatchService } from "@corvo/gen/corvo/v1/batch_pb.js";
import { call } from "../../api/call.js";
import { corvo, flag } from "../../api/shell.js";
import { Age, Amount, Bar, StateMark } from "../../components/data.js";
import { Segments } from "../../components/form.js";
import { PageHead } from "../../components/page-head.js";
import { Empty, Loaded } from "../../components/panel-state.js";
import { type Column, DataTable } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { Link } from "../../router/link.js";
import { at, navigate, useQueryParameter, withQuery } from "../../router/location.js";
import { count, exact } from "../../words/numbers.js";
import { msOf } from "../../words/time.js";

const { listBatches } = BatchService.method;
const states = [
  { value: "", label: "All" },
  { value: "open", label: "Open" },
  { value: "running", label: "Running" },
  { value: "completed", label: "Finished" },
];

export default function BatchesPage() {
  const [state] = useQueryParameter("state");
  const [cursor] = useQueryParameter("cursor");
  const request = { state, cursor, limit: 100 };
  const page = useLive(listBatches, request, { everyMs: 5000 });
  return (
    <>
      <PageHead
        title="Batches"
        summary="A batch tracks a group of jobs and enqueues a callback job when they have all finished."
        call={call(listBatches, request, corvo("batch", "list", ...flag("state", state)))}
      >
        <Segments
          label="State"
          value={state}
          choices={states}
          onChoose={(state) => navigate(withQuery("batches", { state }))}
        />
      </PageHead>
      <Loaded query={page}>
        {({ batches, cursor: next }) =>
          batches.length === 0 ? (
            <Empty title={state === "" ? "No batches yet" : "No batches in this state"} />
          ) : (
            <>
              <DataTable label="Batches" layout="t-batches" columns={columns} rows={batches} idOf={({ id }) => id} />
              {next !== "" && (
                <p className="list-end">
                  <Link to={withQuery("batches", { state, cursor: next })}>Show older batches</Link>
                </p>
              )}
            </>
          )
        }
      </Loaded>
    </>
  );
}

const columns: Column<Batch>[] = [
  {
    title: "Batch",
    phone: 1,
    className: "name",
    cell: ({ id }) => (
      <Link className="mono" to={at("batches", id)}>
        {id}
      </Link>
    ),
  },
  { title: "State", phone: 3, cell: (batch) => <BatchState batch={batch} /> },
  { title: "Progress", phone: 2, cell: (batch) => <BatchProgress batch={batch} /> },
  { title: "Dead", number: true, cell: ({ failed }) => <Amount value={failed} tone="dead" /> },
  { title: "Callback queue", className: "muted", cell: ({ callbackQueue }) => callbackQueue || "–" },
  { title: "Age", phone: 4, number: true, cell: ({ createdAt }) => <Age since={msOf(createdAt)} /> },
];

/** The API calls a batch `completed` even if some of its jobs died, so the dashboard says "finished". */
export function BatchState({ batch: { state, failed }, chip }: { batch: Batch; chip?: boolean }) {
  if (state === "completed")
    return <StateMark state={failed > 0n ? "dead" : "completed"} word="finished" chip={chip} />;
  return <StateMark state={state === "open" ? "pending" : "active"} word={state} chip={chip} />;
}

function BatchProgress({ batch: { total, pending } }: { batch: Batch }) {
  return (
    <span className="batch-progress">
      <Bar share={total > 0n ? Number(total - pending) / Number(total) : 0} tone="active" />
      {exact(total - pending)} of {count(total, "job")} finished
    </span>
  );
}
