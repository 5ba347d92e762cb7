import { BatchService } from "@corvo/gen/corvo/v1/batch_pb.js";
import { Empty, Loaded } from "../../components/panel-state.js";
import { useLive } from "../../live/use-live.js";
import { stateName } from "../../words/states.js";
import { JobLink } from "./facts.js";

/** Jobs that this one waits for, those that wait for it, and its children. */
export function Relations({ jobId }: { jobId: string }) {
  const dependencies = useLive(BatchService.method.getDependencies, { jobId }, { everyMs: 5000 });
  const children = useLive(BatchService.method.getChildren, { jobId }, { everyMs: 5000 });
  return (
    <Loaded query={dependencies}>
      {({ dependsOn, dependents }) => {
        const groups = [
          { title: "Waits for", jobs: dependsOn.map((each) => ({ id: each.jobId, state: each.state })) },
          { title: "Waited for by", jobs: dependents.map((id) => ({ id, state: "" })) },
          {
            title: "Children",
            jobs: (children.data?.jobs ?? []).map((each) => ({ id: each.id, state: stateName(each.state) })),
          },
        ].filter(({ jobs }) => jobs.length > 0);
        if (groups.length === 0) return <Empty title="No other job depends on this one, or the other way round" />;
        return groups.map(({ title, jobs }) => (
          <section key={title} className="relations">
            <h3>{title}</h3>
            <ul>
              {jobs.map(({ id, state }) => (
                <li key={id}>
                  <JobLink id={id} /> <span className="muted">{state}</span>
                </li>
              ))}
            </ul>
          </section>
        ));
      }}
    </Loaded>
  );
}
