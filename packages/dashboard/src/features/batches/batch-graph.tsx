// The graph of a batch. A batch can have very many jobs, so they are drawn as one node for each outcome.
import type { Batch } from "@corvo/gen/corvo/v1/batch_pb.js";
import { Graph, GraphCard, type GraphNode } from "../../components/graph.js";
import { JobCard } from "../../components/related-job.js";
import { jobsWhere } from "../../words/addresses.js";
import { exactly } from "../../words/conditions.js";
import { count } from "../../words/numbers.js";
import { unfinishedStates } from "../../words/states.js";

export function BatchGraph({ batch }: { batch: Batch }) {
  const search = (states: string): string => jobsWhere(`batch:${exactly(batch.id)} state:${states}`);
  const outcomes = [
    { jobs: batch.pending, note: "unfinished", state: "active", to: search(unfinishedStates.join()) },
    { jobs: batch.succeeded, note: "completed", state: "completed", to: search("completed") },
    { jobs: batch.failed, note: "dead", state: "dead", to: search("dead") },
    { jobs: batch.cancelled, note: "cancelled", state: "cancelled", to: search("cancelled") },
    { jobs: batch.deleted, note: "deleted" },
  ] as const;
  const groups = outcomes
    .filter(({ jobs }) => jobs > 0)
    .map(({ jobs, ...card }) => ({
      id: card.note,
      after: ["batch"],
      card: <GraphCard title={count(jobs, "job")} {...card} />,
    }));
  const nodes: GraphNode[] = [
    { id: "batch", after: [], card: <GraphCard title="Batch" note={count(batch.total, "job")} state="pending" /> },
    ...groups,
  ];
  if (batch.callbackQueue !== "")
    nodes.push({
      id: "callback",
      after: groups.length > 0 ? groups.map(({ id }) => id) : ["batch"],
      card:
        batch.callbackJobId === "" ? (
          <GraphCard title={batch.callbackQueue} note="Callback · not enqueued" />
        ) : (
          <JobCard id={batch.callbackJobId} label="Callback" />
        ),
    });
  return <Graph label="Graph of the batch" nodes={nodes} />;
}
