// The dialog that approves or rejects the selected jobs. A bulk request cannot name holds, so it sends one request for
// each job, with the ID of the hold that the job had when the user selected it.
import { useTransport } from "@connectrpc/connect-query";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import type { JobSummary } from "@corvo/gen/corvo/v1/search_pb.js";
import { useRef, useState } from "react";
import { describeError } from "../../api/errors.js";
import { decide } from "../../api/job-calls.js";
import { send, type Unanswered } from "../../api/send.js";
import { showFailure, useRefresh } from "../../components/act.js";
import { Dialog } from "../../components/dialog.js";
import { TextField } from "../../components/form.js";
import { toast } from "../../components/toast.js";
import { holdText, isQuestion } from "../../words/holds.js";
import { count, exact } from "../../words/numbers.js";
import { actionText, actionTitle, actionWords } from "./actions.js";
import { HoldList } from "./hold-list.js";
import { OneAtATime } from "./one-at-a-time.js";
import { fewJobs } from "./plan.js";

interface DecideProps {
  action: "approve" | "reject";
  selected: readonly JobSummary[];
  onClose(): void;
  onDone?(): void;
}

/** A browser has six connections, and the page's polls need some of them. */
const requestsAtOnce = 4;
const reasonsShown = 5;

export function DecideDialog({ action, selected, onClose, onDone }: DecideProps) {
  const transport = useTransport();
  const refresh = useRefresh();
  const [note, setNote] = useState("");
  const { destroys, done } = actionWords[action];
  const held = selected.filter(({ holds }) => holds.length > 0);
  const decidable = held.filter(({ holds: [hold] }) => !isQuestion(hold) && hold.kind !== HoldKind.RESERVATION);
  // If a request fails, another press of the button continues with the jobs that have no outcome yet.
  const outcomes = useRef(new Map<string, "decided" | "stale">()).current;
  const unanswered = useRef<Unanswered>(new Map()).current;
  const decideOne = async ({ id, holds }: JobSummary): Promise<boolean> => {
    const call = decide(action, id, holds[0].id, note);
    try {
      await send(transport, call, unanswered);
      outcomes.set(id, "decided");
    } catch (cause) {
      if (["STALE_HOLD", "NOT_FOUND"].includes(describeError(cause).reason)) outcomes.set(id, "stale");
      else showFailure(cause, true);
    }
    return outcomes.has(id);
  };
  const run = async (): Promise<boolean> => {
    const left = decidable.filter(({ id }) => !outcomes.has(id));
    for (let from = 0; from < left.length; from += requestsAtOnce) {
      const answered = await Promise.all(left.slice(from, from + requestsAtOnce).map(decideOne));
      if (answered.includes(false)) return false;
    }
    const stale = [...outcomes.values()].filter((outcome) => outcome === "stale").length;
    const skipped = stale > 0 ? `, ${exact(stale)} skipped because your decision was out of date` : "";
    toast({ text: `${count(outcomes.size - stale, "job")} ${done}${skipped}`, failed: stale > 0 });
    onDone?.();
    return true;
  };
  const alike = Map.groupBy(decidable, ({ holds }) => holdText(holds[0]));
  // What an operator has noted is never left out.
  const listed = Array.from(alike.values(), (jobs) => ({ hold: jobs[0].holds[0], count: jobs.length })).filter(
    ({ hold }, i) => hold.kind === HoldKind.OPERATOR || i < reasonsShown,
  );
  const text = actionText(action, decidable.length);
  return (
    <Dialog
      title={actionTitle(action, decidable.length)}
      action={text}
      danger={destroys}
      guarded={destroys || decidable.length > fewJobs}
      blocked={decidable.length === 0 ? "None of the jobs is in a state that allows this action" : undefined}
      onAct={() => run().finally(refresh)}
      onClose={onClose}
    >
      <HoldList holds={listed} jobs={decidable.length} />
      {destroys && <p>Rejected jobs become dead. If you retry them, they are held again.</p>}
      {held.length < selected.length && <p>This skips {count(selected.length - held.length, "job")} without a hold.</p>}
      <OneAtATime jobs={held.length - decidable.length} onLeave={onClose} />
      <TextField label="Note for the audit log" value={note} onText={setNote} maxLength={1000} />
    </Dialog>
  );
}
