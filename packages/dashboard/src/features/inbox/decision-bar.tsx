// The inbox's buttons, with which a reviewer approves or rejects one hold, or sends its job back.
import type { Hold } from "@corvo/gen/corvo/v1/hold_pb.js";
import type { StepRecord } from "@corvo/gen/corvo/v1/step_pb.js";
import { useState } from "react";
import type { Call } from "../../api/call.js";
import { decide, revise } from "../../api/job-calls.js";
import { useAct } from "../../components/act.js";
import { ActionButton } from "../../components/button.js";
import { Dialog } from "../../components/dialog.js";
import { Select } from "../../components/form.js";
import { decidedText, isQuestion } from "../../words/holds.js";

interface DecisionBarProps {
  jobId: string;
  hold: Hold;
  steps: readonly StepRecord[];
  onDecided(): void;
}

export function DecisionBar({ jobId, hold, steps, onDecided }: DecisionBarProps) {
  const act = useAct();
  const [note, setNote] = useState("");
  // While its dialog is open, this is "none", "all", or the index of the first step that runs again.
  const [repeat, setRepeat] = useState<string>();
  const send = async (call: Call<{ status: string }>, decision: string): Promise<boolean> => {
    const done = await act(call, { done: decidedText(decision) });
    if (done) onDecided();
    return done;
  };
  const isAnswer = isQuestion(hold);
  const lacksNote = !isAnswer && note.trim() === "";
  const approval = decide("approve", jobId, hold.id, note);
  const rejection = decide("reject", jobId, hold.id, note);
  const fromStep = steps.find((_, i) => String(i) === repeat)?.name;
  const revision = revise(jobId, hold.id, note, { fromStep, fromStart: repeat === "all" });
  const sendBack = () => send(revision, "Sent back with your note");
  return (
    <>
      <footer className="decide">
        <label className="field">
          <input
            placeholder={isAnswer ? "Note (optional)" : "Note (required to reject or send back)"}
            aria-label={isAnswer ? "Note for the job" : "Note for the agent"}
            value={note}
            maxLength={4096}
            onChange={(event) => setNote(event.target.value)}
          />
        </label>
        <ActionButton
          call={rejection}
          className="tall"
          data-key="d"
          blocked={lacksNote ? "Enter the reason in the note first" : undefined}
          onClick={() => void send(rejection, "Rejected")}
        >
          Reject<kbd aria-hidden>D</kbd>
        </ActionButton>
        {!isAnswer && (
          <ActionButton
            call={revision}
            className="tall"
            data-key="s"
            blocked={lacksNote ? "Describe the changes that you want in the note first" : undefined}
            onClick={() => (steps.length > 0 ? setRepeat("none") : void sendBack())}
          >
            Send back<kbd aria-hidden>S</kbd>
          </ActionButton>
        )}
        <ActionButton
          call={approval}
          kind="main"
          className="tall"
          data-key="a"
          onClick={() => void send(approval, "Approved")}
        >
          Approve<kbd aria-hidden>A</kbd>
        </ActionButton>
      </footer>
      {repeat && (
        <Dialog
          title="Send this job back"
          action="Send back"
          call={revision}
          onAct={sendBack}
          onClose={() => setRepeat(undefined)}
        >
          <p>Steps that run again repeat their side effects. The other steps keep their results and answers.</p>
          <Select
            label="Steps to run again"
            value={repeat}
            onChoose={setRepeat}
            choices={[
              { value: "none", label: "None" },
              { value: "all", label: "All steps" },
              ...steps.map(({ name }, i) => ({ value: String(i), label: `From “${name}”` })),
            ]}
          />
        </Dialog>
      )}
    </>
  );
}
