// The inbox's buttons, with which a reviewer approves or rejects one hold, or sends its job back.
import type { Hold } from "@corvo/gen/corvo/v1/hold_pb.js";
import { useState } from "react";
import type { Call } from "../../api/call.js";
import { decide, revise } from "../../api/job-calls.js";
import { useAct } from "../../components/act.js";
import { ActionButton } from "../../components/button.js";
import { decidedText, isQuestion } from "../../words/holds.js";

interface DecisionBarProps {
  jobId: string;
  hold: Hold;
  onDecided(): void;
}

export function DecisionBar({ jobId, hold, onDecided }: DecisionBarProps) {
  const act = useAct();
  const [note, setNote] = useState("");
  const send = async (call: Call<{ status: string }>, decision: string): Promise<void> => {
    if (await act(call, { done: decidedText(decision) })) onDecided();
  };
  const isAnswer = isQuestion(hold);
  const lacksNote = !isAnswer && note.trim() === "";
  const approval = decide("approve", jobId, hold.id, note);
  const rejection = decide("reject", jobId, hold.id, note);
  const revision = revise(jobId, hold.id, note);
  return (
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
          onClick={() => void send(revision, "Sent back with your note")}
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
  );
}
