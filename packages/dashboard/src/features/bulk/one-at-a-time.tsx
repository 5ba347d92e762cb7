// Explains why a bulk decision leaves out some held jobs.
import { Link } from "../../router/link.js";
import { count } from "../../words/numbers.js";

export function OneAtATime({ jobs, onLeave }: { jobs: number | bigint; onLeave(): void }) {
  if (Number(jobs) === 0) return null;
  return (
    <p>
      This skips {count(jobs, "job")} with a question or a budget reservation. Each of those needs its own answer, which
      you give{" "}
      <Link className="link" to="inbox" onClick={onLeave}>
        in the inbox
      </Link>
      .
    </p>
  );
}
