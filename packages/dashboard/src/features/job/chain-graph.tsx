// Draws the steps of a job's chain, followed by the chain's failure and exit handlers.
import type { ChainInfo } from "@corvo/gen/corvo/v1/batch_pb.js";
import { Graph, GraphCard } from "../../components/graph.js";
import { JobCard } from "../../components/related-job.js";

/** The step of `currentJobId` is highlighted. */
export function ChainGraph({ chain, currentJobId }: { chain: ChainInfo; currentJobId: string }) {
  const card = (label: string, { jobId, queue }: ChainInfo["steps"][number]) =>
    jobId === "" ? (
      <GraphCard title={queue} note={`${label} · not enqueued`} />
    ) : (
      <JobCard id={jobId} label={label} isCurrent={jobId === currentJobId} />
    );
  const steps = chain.steps.map((step, i) => ({
    id: String(i),
    after: [String(i - 1)],
    card: card(`Step ${i + 1}`, step),
  }));
  const handlers = Object.entries({ "On failure": chain.onFailure, "On exit": chain.onExit }).flatMap(([id, step]) =>
    step ? { id, after: [String(chain.step)], dashed: true, card: card(id, step) } : [],
  );
  return <Graph label="Graph of the chain" nodes={[...steps, ...handlers]} />;
}
