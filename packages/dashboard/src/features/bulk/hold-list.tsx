// Lists the holds that a bulk approval or rejection would decide.
import type { Hold } from "@corvo/gen/corvo/v1/hold_pb.js";
import { holdText } from "../../words/holds.js";
import { count, exact } from "../../words/numbers.js";

interface HoldListProps {
  holds: readonly { hold?: Hold; count: number | bigint }[];
  /** The number of jobs to decide, including those whose holds are not listed. */
  jobs: number | bigint;
}

export function HoldList({ holds, jobs }: HoldListProps) {
  if (holds.length === 0) return null;
  const unlisted = holds.reduce((left, one) => left - Number(one.count), Number(jobs));
  return (
    <ul className="messages" aria-label="Holds">
      {holds.map(
        ({ hold, count: alike }) =>
          hold && (
            <li key={holdText(hold)}>
              <span>{holdText(hold)}</span>
              <span className="n">{exact(alike)}</span>
            </li>
          ),
      )}
      {unlisted > 0 && <li className="tone s-held">and {count(unlisted, "job")} with other reasons or notes</li>}
    </ul>
  );
}
