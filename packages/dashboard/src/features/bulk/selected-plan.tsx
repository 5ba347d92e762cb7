// The dialog that applies a bulk action to the ticked jobs, as they were when the user ticked them.
import { BulkService } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import type { JobSummary } from "@corvo/gen/corvo/v1/search_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { seenOf } from "../../api/job-calls.js";
import { useDryRun } from "../../components/act.js";
import { count, exact } from "../../words/numbers.js";
import { obstacleText } from "../../words/operations.js";
import { actionWords } from "./actions.js";
import { Plan, type PlanChoices } from "./plan.js";

export function SelectedPlan({ selected, ...props }: PlanChoices & { selected: readonly JobSummary[] }) {
  const { action, force } = props;
  const [repeats, setRepeats] = useState(false);
  const completed = selected.filter(({ state }) => action === "retry" && state === JobState.COMPLETED);
  const meant = selected.filter((job) => repeats || !completed.includes(job));
  const seen = meant.map(seenOf);
  const states = [...new Set(seen.map(({ state }) => state))].filter((state) => state !== "active");
  const request = { jobIds: meant.map(({ id }) => id), seen, ifState: repeats ? states : [] };
  const moveToQueue = action === "move" ? selected[0].queue : "";
  const { data } = useDryRun(call(BulkService.method.bulk, { ...request, action, force, moveToQueue }));
  const jobs = Number(data?.affected ?? meant.length);
  const byState = Map.groupBy(selected, (job) => seenOf(job).state.replace("_", " "));
  const notes = (
    <>
      <p>You have selected {[...byState].map(([state, some]) => `${exact(some.length)} ${state}`).join(", ")}.</p>
      {jobs < meant.length && (
        <p>
          {count(meant.length - jobs, "job")} cannot be {actionWords[action].done}: {obstacleText(action)}, or changed
          since your selection.
        </p>
      )}
      {completed.length > 0 && (
        <label className="row">
          <input type="checkbox" className="check" checked={repeats} onChange={() => setRepeats(!repeats)} />
          Also run {count(completed.length, "completed job")} a second time
        </label>
      )}
    </>
  );
  const retried = action === "retry" ? states : undefined;
  return <Plan {...props} jobs={jobs} request={request} again={request} states={retried} steps={notes} />;
}
