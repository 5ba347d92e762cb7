// The page for one chain, and the components for a chain's state and steps.
import { BatchService, type ChainInfo } from "@corvo/gen/corvo/v1/batch_pb.js";
import { call } from "../../api/call.js";
import { corvo } from "../../api/shell.js";
import { Ago, StateMark } from "../../components/data.js";
import { Graph, GraphCard } from "../../components/graph.js";
import { Breadcrumbs, PageHead } from "../../components/page-head.js";
import { Loaded } from "../../components/panel-state.js";
import { JobCard, RelatedJob } from "../../components/related-job.js";
import { useLive } from "../../live/use-live.js";
import type { PageProps } from "../../router/match.js";
import type { StateName } from "../../words/states.js";
import { msOf } from "../../words/time.js";

const { getChain } = BatchService.method;

export default function ChainPage({ params: { id } }: PageProps) {
  const found = useLive(getChain, { chainId: id });
  const chain = found.data?.chain;
  const currentJobId = chain?.steps[chain.step]?.jobId;
  return (
    <>
      <PageHead
        title={id}
        heading={<Breadcrumbs to="chains" parent="Chains" id={id} />}
        call={call(getChain, { chainId: id }, corvo("chain", "show", id))}
        summary={
          chain && (
            <>
              <ChainState chain={chain} chip />
              <span>
                step {chain.step + 1} of {chain.steps.length}, created <Ago since={msOf(chain.createdAt)} />
              </span>
            </>
          )
        }
      />
      <section className="band" aria-label="Steps">
        <div className="w6">
          <div className="cap">
            <h2>Steps</h2>
            {currentJobId && <RelatedJob id={currentJobId} />}
          </div>
          <Loaded query={found}>{({ chain }) => chain && <ChainGraph chain={chain} />}</Loaded>
        </div>
      </section>
    </>
  );
}

const tones: Readonly<Record<string, StateName>> = { running: "active", failed: "dead", cancelled: "cancelled" };

export function ChainState({ chain: { state }, chip }: { chain: ChainInfo; chip?: boolean }) {
  return (
    <StateMark state={tones[state] ?? "completed"} word={state === "exited" ? "exited early" : state} chip={chip} />
  );
}

/** The steps of a chain, followed by its failure and exit handlers. The step of `currentJobId` is highlighted. */
export function ChainGraph({ chain, currentJobId }: { chain: ChainInfo; currentJobId?: string }) {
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
