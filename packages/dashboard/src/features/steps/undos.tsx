// Shows what has become of a step's undos, and links to the jobs that run them.
import { type StepUndo, UndoState } from "@corvo/gen/corvo/v1/step_pb.js";
import { JobLink } from "../../components/job-link.js";
import { exact } from "../../words/numbers.js";

const words: Partial<Record<UndoState, string>> = {
  [UndoState.STARTED]: "being undone by",
  [UndoState.COMPLETED]: "undone by",
  [UndoState.FAILED]: "undo failed in",
  [UndoState.SKIPPED]: "undo skipped",
};

const isSettled = ({ state }: StepUndo): boolean => state === UndoState.COMPLETED || state === UndoState.SKIPPED;

export function UndoText({ undo: { state, jobId, queue, undecided, kept } }: { undo: StepUndo }) {
  if (undecided) return <>may have acted, and is neither undone nor kept</>;
  if (state === UndoState.RECORDED && kept) return <>kept, but a rollback would undo it in {queue}</>;
  if (state === UndoState.RECORDED) return <>can be undone in {queue}</>;
  if (jobId === "") return state === UndoState.FAILED ? "undo failed" : words[state];
  return (
    <>
      {words[state]} <JobLink id={jobId} />
    </>
  );
}

/** Sums up a step's undos once one has begun or needs a decision. A child job can hand over several, and the last runs first. */
export function UndoSummary({ undos }: { undos: readonly StepUndo[] }) {
  const current = undos.find(({ state, undecided }) => state !== UndoState.RECORDED || undecided);
  if (current === undefined) return null;
  return (
    <span className={`step-mark ${current.state === UndoState.FAILED ? "s-dead" : "s-rolling_back"}`}>
      {undos.length > 1 && `${exact(undos.filter(isSettled).length)} of ${exact(undos.length)} undone, `}
      <UndoText undo={current} />
    </span>
  );
}
