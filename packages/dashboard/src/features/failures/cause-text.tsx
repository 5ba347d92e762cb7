import type { ErrorGroup } from "@corvo/gen/corvo/v1/stats_pb.js";

/** The title of an error group: its latest message on one line, and the step and type if the message leaves them out. */
export function CauseText({ group: { sample, words, step, errorType } }: { group: ErrorGroup }) {
  const facts = [step, errorType].filter((fact) => !words.includes(fact));
  return (
    <span>
      {facts.length > 0 && <span className="muted">{facts.join(" · ")} · </span>}
      {sample.trim() || "(no text)"}
    </span>
  );
}
