// The buttons and dialogs with which a user answers a question, and sends or deletes signals.
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { type StepRecord, StepService, type UnreadSignal } from "@corvo/gen/corvo/v1/step_pb.js";
import { useState } from "react";
import { decide } from "../../api/job-calls.js";
import { useSession } from "../../api/session.js";
import { deleteSignals, signal } from "../../api/step-calls.js";
import { useAct, useActOnce } from "../../components/act.js";
import { ActionButton } from "../../components/button.js";
import { Dialog } from "../../components/dialog.js";
import { Select, TextField } from "../../components/form.js";
import { JsonField, jsonError } from "../../components/json-field.js";
import { decidedText } from "../../words/holds.js";
import { count } from "../../words/numbers.js";
import { isOpen } from "../../words/steps.js";
import { msOf } from "../../words/time.js";

/** The dialog keeps the record that it was opened with, because a retry can give the same step another question. */
interface Answer {
  verb: "approve" | "reject";
  step: StepRecord;
}

/** Shows the buttons that complete an open wait, and nothing for other steps. */
export function WaitActions({ jobId, step }: { jobId: string; step: StepRecord }) {
  const [dialog, setDialog] = useState<"signal" | Answer>();
  const onClose = (): void => setDialog(undefined);
  if (!isOpen(step)) return null;
  if (step.question !== "")
    return (
      <>
        <ActionButton call={decide("reject", jobId, step.holdId)} onClick={() => setDialog({ verb: "reject", step })}>
          Reject
        </ActionButton>
        <ActionButton
          call={decide("approve", jobId, step.holdId)}
          kind="main"
          onClick={() => setDialog({ verb: "approve", step })}
        >
          Approve
        </ActionButton>
        {typeof dialog === "object" && <AnswerDialog jobId={jobId} {...dialog} onClose={onClose} />}
      </>
    );
  if (step.signals.length === 0) return null;
  return (
    <>
      <ActionButton method={StepService.method.signalJob} icon="signal" onClick={() => setDialog("signal")}>
        Send signal
      </ActionButton>
      {dialog && <SignalDialog jobId={jobId} wait={step} onClose={onClose} />}
    </>
  );
}

interface JobDialogProps {
  jobId: string;
  onClose(): void;
}

function AnswerDialog({ jobId, step, verb, onClose }: JobDialogProps & Answer) {
  const act = useAct();
  const [note, setNote] = useState("");
  const call = decide(verb, jobId, step.holdId, note);
  const [label, done] = verb === "approve" ? (["Approve", "Approved"] as const) : (["Reject", "Rejected"] as const);
  return (
    <Dialog
      title={`${label} “${step.name}”`}
      action={label}
      call={call}
      onAct={() => act(call, { done: decidedText(done, { kind: HoldKind.QUESTION }) })}
      onClose={onClose}
    >
      <p className="question">{step.question}</p>
      <p className="muted">
        {verb === "approve"
          ? "The job receives your answer and your note, and then continues."
          : "The step fails. Unless its handler catches that, the job rolls back and becomes dead."}
      </p>
      <TextField label="Note (optional)" value={note} onText={setNote} maxLength={4096} />
    </Dialog>
  );
}

/** Sends a signal. If several people answer the same `wait`, only the first signal is sent, so that none is left over. */
export function SignalDialog({ jobId, wait, onClose }: JobDialogProps & { wait?: StepRecord }) {
  const act = useActOnce();
  const [name, setName] = useState(wait?.signals[0] ?? "");
  const [value, setValue] = useState("true");
  const fault = jsonError(value);
  const [answered] = useState(wait);
  const onceFor = answered?.signals.includes(name)
    ? `ui-${jobId}-${answered.createdVersion}-${msOf(answered.startedAt)}`
    : undefined;
  const { readsData } = useSession();
  const call = { ...signal(jobId, name, readsData ? value : ""), onceFor };
  const done = ({ step }: { step: string }): string =>
    step === "" ? "Signal stored until the job waits for it" : `Signal delivered to the step “${step}”`;
  return (
    <Dialog
      title="Send a signal"
      action="Send signal"
      blocked={name === "" ? "Enter the signal's name first" : fault}
      call={call}
      onAct={() => act(call, { done })}
      onClose={onClose}
    >
      <p className="muted">If no step is waiting for this signal yet, Corvo keeps it until a step does.</p>
      <TextField label="Name" value={name} onText={setName} maxLength={255} spellCheck={false} />
      {readsData ? (
        <JsonField label="Value (JSON)" rows={4} value={value} fault={fault} onText={setValue} />
      ) : (
        <p className="muted">Its value is true. To send another value, you need the permission data:read.</p>
      )}
    </Dialog>
  );
}

/** Lets the user delete the unread signals of one name. */
export function DeleteSignals({ jobId, signals: unread }: { jobId: string; signals: readonly UnreadSignal[] }) {
  const act = useAct();
  const [name, setName] = useState<string>();
  // The dialog keeps the signals that it was opened with.
  const [signals, setSignals] = useState(unread);
  const open = (): void => {
    setSignals(unread);
    setName(unread[0].name);
  };
  const countOf = (wanted?: string): number => signals.filter((one) => one.name === wanted).length;
  const choices = [...new Set(signals.map((one) => one.name))].map((value) => ({
    value,
    label: `${value} (${countOf(value)})`,
  }));
  const call = deleteSignals(jobId, name ?? "", countOf(name));
  return (
    <>
      <ActionButton method={StepService.method.deleteSignals} onClick={open}>
        Delete signals
      </ActionButton>
      {name !== undefined && (
        <Dialog
          title="Delete unread signals"
          action="Delete"
          danger
          call={call}
          onAct={() => act(call, { done: ({ deleted }) => `Deleted ${count(deleted, "signal")}` })}
          onClose={() => setName(undefined)}
        >
          <p className="muted">The job will never receive the unread signals of this name. You cannot undo this.</p>
          <Select label="Name" value={name} choices={choices} onChoose={setName} />
        </Dialog>
      )}
    </>
  );
}
