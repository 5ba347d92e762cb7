import { Link } from "../router/link.js";
import { at, withQuery } from "../router/location.js";
import { JobId } from "./data.js";

/** Links to a job's page. With `step`, the page opens with that step selected. */
export function JobLink({ id, step }: { id: string; step?: string }) {
  return (
    <Link to={withQuery(at("jobs", id), { step })}>
      <JobId id={id} />
    </Link>
  );
}
