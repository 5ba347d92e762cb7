import { useNow } from "../../live/pulse.js";
import { answerText } from "../../words/answer-time.js";

/** What is left of the time that a policy gives for a decision. */
export function Due({ atMs }: { atMs: number }) {
  const leftMs = atMs - useNow();
  return <span className={leftMs > 0 ? undefined : "tone s-dead"}>{answerText(leftMs)}</span>;
}
