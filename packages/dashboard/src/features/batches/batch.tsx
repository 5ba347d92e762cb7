// The page for one batch.
import { type Batch, BatchService } from "@corvo/gen/corvo/v1/batch_pb.js";
import { BulkService } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { corvo } from "../../api/shell.js";
import { ActionButton } from "../../components/button.js";
import { Ago } from "../../components/data.js";
import { Breadcrumbs, PageHead } from "../../components/page-head.js";
import { Loaded } from "../../components/panel-state.js";
import { Stat } from "../../components/stat.js";
import { useLive } from "../../live/use-live.js";
import type { PageProps } from "../../router/match.js";
import { exactly } from "../../words/conditions.js";
import { exact } from "../../words/numbers.js";
import { msOf } from "../../words/time.js";
import { PlanDialog } from "../bulk/plan-dialog.js";
import { usualColumns } from "../jobs/columns.js";
import { JobList } from "../jobs/list.js";
import { useJobs } from "../jobs/use-jobs.js";
import { BatchGraph } from "./batch-graph.js";
import { BatchState } from "./batches.js";

const { getBatch } = BatchService.method;

export default function BatchPage({ params: { id } }: PageProps) {
  const found = useLive(getBatch, { batchId: id });
  const batch = found.data?.batch;
  const [isRetrying, setRetrying] = useState(false);
  return (
    <>
      <PageHead
        title={id}
        heading={<Breadcrumbs to="batches" parent="Batches" id={id} />}
        call={call(getBatch, { batchId: id }, corvo("batch", "show", id))}
        summary={
          batch && (
            <>
              <BatchState batch={batch} chip />
              <span>
                created <Ago since={msOf(batch.createdAt)} />
              </span>
            </>
          )
        }
      >
        {batch !== undefined && batch.failed > 0 && (
          <ActionButton method={BulkService.method.bulk} kind="main" icon="retrying" onClick={() => setRetrying(true)}>
            Retry dead jobs
          </ActionButton>
        )}
      </PageHead>
      {isRetrying && (
        <PlanDialog
          action="retry"
          scope={{ query: `batch:${exactly(id)} state:dead` }}
          onClose={() => setRetrying(false)}
        />
      )}
      <Loaded query={found}>{({ batch }) => batch && <Content batch={batch} />}</Loaded>
    </>
  );
}

function Content({ batch }: { batch: Batch }) {
  const query = `batch:${exactly(batch.id)}`;
  const jobs = useJobs({ batchId: batch.id }, query);
  return (
    <>
      <section className="band stats" aria-label="Jobs by outcome">
        <Stat title="Total jobs" value={exact(batch.total)} />
        <Stat title="Unfinished" value={exact(batch.pending)} />
        <Stat title="Completed" value={exact(batch.succeeded)} />
        <Stat title="Dead" value={exact(batch.failed)} />
        <Stat title="Cancelled" value={exact(batch.cancelled)} />
        <Stat title="Deleted" value={exact(batch.deleted)} />
      </section>
      <section className="band" aria-label="Progress">
        <div className="w6">
          <div className="cap">
            <h2>Progress</h2>
            {batch.callbackQueue !== "" && batch.callbackJobId === "" && (
              <span className="t-12 muted">
                The callback will be enqueued in {batch.callbackQueue} when{" "}
                {batch.state === "open" && "the batch is sealed and "}
                all jobs have finished.
              </span>
            )}
          </div>
          <BatchGraph batch={batch} />
        </div>
      </section>
      <JobList jobs={jobs} query={query} nowMs={0} columns={usualColumns} />
    </>
  );
}
