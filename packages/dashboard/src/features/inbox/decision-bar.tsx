// The inbox's buttons, with which a reviewer approves or rejects one hold, or sends its job back.
import type { Hold } from "@corvo/gen/corvo/v1/hold_pb.js";
import { useState } from "react";
import type { Call } from "../../api/call.js";
import { decide, revise } from "../../api/job-calls.js";
import { useAct } from "../../components/act.js";
import { ActionButton } from "../../components/button.js";
import { useArming } from "../../components/dialog.js";
import { decidedText, isQuestion } from "../../words/holds.js";

interface DecisionBarProps {
  jobId: string;
  hold: Hold;
  /** Names what is being decided, in the message that follows the decision. */
  name: string;
  onDecided(): void;
}

export function DecisionBar({ jobId, hold, name, onDecided }: DecisionBarProps) {
  const act = useAct();
  const [note, setNote] = useState("");
  const [isSending, setSending] = useState(false);
  // The next job appears in the same place as the last, so a hasty second press must not decide it.
  const arming = useArming();
  const blocked = isSending ? "Your decision is being sent" : arming;
  const send = async (call: Call<{ status: string }>, decision: Parameters<typeof decidedText>[0]): Promise<void> => {
    setSending(true);
    const isDone = await act(call, { done: decidedText(decision, hold, name) });
    setSending(false);
    if (isDone) onDecided();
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
          data-note
          value={note}
          maxLength={4096}
          onChange={(event) => setNote(event.target.value)}
        />
      </label>
      <ActionButton
        call={rejection}
        className="tall"
        data-key="d"
        blocked={lacksNote ? "Enter the reason in the note first" : blocked}
        onClick={() => void send(rejection, "Rejected")}
      >
        Reject<kbd aria-hidden>D ↵</kbd>
      </ActionButton>
      {!isAnswer && (
        <ActionButton
          call={revision}
          className="tall"
          data-key="s"
          blocked={lacksNote ? "Describe the changes that you want in the note first" : blocked}
          onClick={() => void send(revision, "Sent back")}
        >
          Send back<kbd aria-hidden>S ↵</kbd>
        </ActionButton>
      )}
      <ActionButton
        call={approval}
        kind="main"
        className="tall"
        data-key="a"
        blocked={blocked}
        onClick={() => void send(approval, "Approved")}
      >
        Approve<kbd aria-hidden>A ↵</kbd>
      </ActionButton>
    </footer>
  );
}
