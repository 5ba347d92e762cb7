// The different messages of an error group. No rule groups all errors correctly, so a person checks them before a retry.
import { skipToken } from "@connectrpc/connect-query";
import { SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { useSession } from "../../api/session.js";
import { useLive } from "../../live/use-live.js";
import { Link } from "../../router/link.js";
import { jobsWhere } from "../../words/addresses.js";
import { withErrorMessage } from "../../words/conditions.js";
import { count, exact } from "../../words/numbers.js";

const { countJobs } = SearchService.method;

/** Lists the most frequent messages of a group that has more than one. */
export function Messages({ group }: { group: string }) {
  const request = { filter: { errorGroup: group }, by: ["error_message"], limit: 5 };
  const { data } = useLive(countJobs, useSession().may(countJobs) ? request : skipToken, { everyMs: 10_000 });
  if (data === undefined || data.counts.length < 2) return null;
  const others = data.counts.reduce((left, { count: jobs }) => left - jobs, data.total);
  return (
    <>
      <div className="cap">
        <h2>Most frequent messages</h2>
        {data.atLeast && <span className="t-12 muted">of the first {count(data.total, "job")}</span>}
      </div>
      <ul className="messages" aria-label="Most frequent messages">
        {data.counts.map(({ value, count: jobs }) => (
          <li key={value}>
            <Link className="link" to={jobsWhere(withErrorMessage(`error_group:${group}`, value))}>
              {value || "(no text)"}
            </Link>
            <span className="n">{exact(jobs)}</span>
          </li>
        ))}
        {others > 0n && <li className="muted">and {count(others, "job")} with other messages</li>}
      </ul>
    </>
  );
}
