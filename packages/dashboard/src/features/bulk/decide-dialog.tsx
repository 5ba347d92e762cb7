// The dialog that approves or rejects the selected jobs. A bulk request cannot name holds, so it sends one request for
// each job, with the ID of the hold that the job had when the user selected it.
import { callUnaryMethod, useTransport } from "@connectrpc/connect-query";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import type { JobSummary } from "@corvo/gen/corvo/v1/search_pb.js";
import { useState } from "react";
import { describeError } from "../../api/errors.js";
import { decide } from "../../api/job-calls.js";
import { showError } from "../../components/act.js";
import { Dialog } from "../../components/dialog.js";
import { TextField } from "../../components/form.js";
import { toast } from "../../components/toast.js";
import { isQuestion } from "../../words/holds.js";
import { count, exact } from "../../words/numbers.js";
import { actionText, actionWords } from "./actions.js";
import { fewJobs } from "./plan.js";

interface DecideProps {
  action: "approve" | "reject";
  selected: readonly JobSummary[];
  onClose(): void;
  onDone?(): void;
}

export function DecideDialog({ action, selected, onClose, onDone }: DecideProps) {
  const transport = useTransport();
  const [note, setNote] = useState("");
  const { destroys, done } = actionWords[action];
  const calls = selected
    .filter(({ holds: [hold] }) => hold && !isQuestion(hold) && hold.kind !== HoldKind.RESERVATION)
    .map(({ id, holds }) => decide(action, id, holds[0].id, note));
  const run = async (): Promise<boolean> => {
    let stale = 0;
    for (const { method, input } of calls) {
      try {
        await callUnaryMethod(transport, method, input);
      } catch (cause) {
        if (!["STALE_HOLD", "NOT_FOUND"].includes(describeError(cause).reason)) {
          showError(cause);
          return false;
        }
        stale++;
      }
    }
    const skipped = stale > 0 ? `, ${exact(stale)} skipped because your decision was out of date` : "";
    toast({ text: `${count(calls.length - stale, "job")} ${done}${skipped}`, failed: stale > 0 });
    onDone?.();
    return true;
  };
  const text = actionText(action, calls.length);
  return (
    <Dialog
      title={text}
      action={text}
      danger={destroys}
      guarded={destroys || calls.length > fewJobs}
      blocked={calls.length === 0 ? "None of the jobs is in a state that allows this action" : undefined}
      onAct={run}
      onClose={onClose}
    >
      {destroys && <p>Rejected jobs become dead. If you retry them, they are held again.</p>}
      {calls.length < selected.length && (
        <p>
          This skips {count(selected.length - calls.length, "selected job")}. It applies only to held jobs, and you must
          decide on questions and reservations one at a time in the inbox.
        </p>
      )}
      <TextField label="Note for the audit log" value={note} onText={setNote} maxLength={1000} />
    </Dialog>
  );
}
