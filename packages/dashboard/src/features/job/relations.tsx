// How a job is connected to other jobs: its chain, its batch, its parent and children, and its dependencies.

import { BatchService } from "@corvo/gen/corvo/v1/batch_pb.js";
import type { Job } from "@corvo/gen/corvo/v1/job_pb.js";
import type { ReactNode } from "react";
import { useState } from "react";
import { Button } from "../../components/button.js";
import { Graph, GraphCard, type GraphNode } from "../../components/graph.js";
import { Empty, Loaded } from "../../components/panel-state.js";
import { JobCard, RelatedJob } from "../../components/related-job.js";
import { useLive } from "../../live/use-live.js";
import { Link } from "../../router/link.js";
import { at } from "../../router/location.js";
import { jobsWhere } from "../../words/addresses.js";
import { exact } from "../../words/numbers.js";
import { BatchGraph } from "../batches/batch-graph.js";
import { ChainGraph } from "./chain-graph.js";

const everyMs = 5000;
/** The server returns no more dependents than this. */
const dependentsMax = 1000;

export function Relations({ job: { id: jobId, chainId, batchId, parentId } }: { job: Job }) {
  const dependencies = useLive(BatchService.method.getDependencies, { jobId }, { everyMs });
  const children = useLive(BatchService.method.getChildren, { jobId }, { everyMs });
  return (
    <Loaded query={dependencies}>
      {({ dependsOn, dependents }) => {
        const lists = [
          {
            title: "Dependencies",
            before: dependsOn.map((each) => each.jobId),
            after: dependents,
            labels: ["Dependency", "Dependent"],
            rest:
              dependents.length === dependentsMax && `Only the first ${exact(dependentsMax)} dependents are listed.`,
          },
          {
            title: "Parent and children",
            before: parentId === "" ? [] : [parentId],
            after: children.data?.jobs.map(({ id }) => id) ?? [],
            labels: ["Parent", "Child"],
            rest: children.data?.cursor && (
              <Link className="link" to={jobsWhere(`parent:${jobId}`)}>
                View all {exact(children.data.total)} children
              </Link>
            ),
          },
        ].filter(({ before, after }) => before.length + after.length > 0);
        if (lists.length === 0 && chainId === "" && batchId === "")
          return <Empty title="No related jobs">This job has no chain, batch, parent, children or dependencies.</Empty>;
        return (
          <>
            {chainId !== "" && <InChain chainId={chainId} jobId={jobId} />}
            {batchId !== "" && <InBatch batchId={batchId} />}
            {lists.map(({ rest, ...list }) => (
              <Section key={list.title} title={list.title}>
                <NeighbourGraph jobId={jobId} {...list} />
                {rest && <p className="muted">{rest}</p>}
              </Section>
            ))}
          </>
        );
      }}
    </Loaded>
  );
}

function Section({ title, children }: { title: ReactNode; children: ReactNode }) {
  return (
    <section className="relations">
      <h3>{title}</h3>
      {children}
    </section>
  );
}

function InChain({ chainId, jobId }: { chainId: string; jobId: string }) {
  const found = useLive(BatchService.method.getChain, { chainId }, { everyMs });
  return (
    <Section title={`Part of chain ${chainId}`}>
      <Loaded query={found}>{({ chain }) => chain && <ChainGraph chain={chain} currentJobId={jobId} />}</Loaded>
    </Section>
  );
}

function InBatch({ batchId }: { batchId: string }) {
  const found = useLive(BatchService.method.getBatch, { batchId }, { everyMs });
  const link = (
    <Link className="link" to={at("batches", batchId)}>
      {batchId}
    </Link>
  );
  return (
    <Section title={<>Part of batch {link}</>}>
      <Loaded query={found}>{({ batch }) => batch && <BatchGraph batch={batch} />}</Loaded>
    </Section>
  );
}

/** Each job costs a request, so long lists are shown in portions. */
const portion = 10;

interface NeighbourGraphProps {
  jobId: string;
  title: string;
  before: readonly string[];
  after: readonly string[];
  /** What to call a job in `before`, and a job in `after`. */
  labels: readonly string[];
}

/** Draws a job between the jobs that lead to it and the jobs that it leads to. */
function NeighbourGraph({ jobId, title, before, after, labels }: NeighbourGraphProps) {
  const [limit, setLimit] = useState(portion);
  const layer = (ids: readonly string[], label: string, from: string[]): GraphNode[] =>
    ids.slice(0, limit + 1).map((id, i) => ({
      id: `${label} ${id}`,
      after: from,
      card:
        i < limit ? (
          <JobCard id={id} label={label} />
        ) : (
          <GraphCard title="Show more" note={`${limit} shown`} onClick={() => setLimit(limit + portion)} />
        ),
    }));
  const sources = layer(before, labels[0], []);
  const own = {
    id: jobId,
    after: sources.map(({ id }) => id),
    card: <JobCard id={jobId} label="This job" isCurrent />,
  };
  return <Graph label={title} nodes={[...sources, own, ...layer(after, labels[1], [jobId])]} />;
}

/** Lists related jobs. A job that is blocked itself also shows what blocks it. */
export function RelatedJobs({ ids }: { ids: readonly string[] }) {
  const [limit, setLimit] = useState(portion);
  return (
    <div className="related">
      {ids.slice(0, limit).map((id) => (
        <RelatedJob key={id} id={id} depthLeft={rootCauseDepthMax} />
      ))}
      {ids.length > limit && <Button onClick={() => setLimit(limit + portion)}>Show more</Button>}
    </div>
  );
}

const rootCauseDepthMax = 8;
