// The actions for one job, and their dialogs.

import { type Hold, HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { type Job, JobService, JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { type StepRecord, StepService, UndoState } from "@corvo/gen/corvo/v1/step_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type ReactNode, useState } from "react";
import type { Call } from "../../api/call.js";
import * as calls from "../../api/job-calls.js";
import { useAct } from "../../components/act.js";
import { ActionButton, Button, missingPermission } from "../../components/button.js";
import { Dialog } from "../../components/dialog.js";
import { TextField } from "../../components/form.js";
import type { MenuItem } from "../../components/menu.js";
import { NoteDialog } from "../../components/note-dialog.js";
import { decidedText, holdText, isQuestion, retriedText } from "../../words/holds.js";
import { isFinished } from "../../words/states.js";
import { EnqueueDialog } from "../enqueue/enqueue-dialog.js";
import { canRetryAsNew, RetryDialog, useOverrideNeeds } from "../steps/retry-dialog.js";
import { SignalDialog } from "../steps/step-actions.js";
import { ChangeDialog } from "./change-dialog.js";

const canWait = new Set([JobState.PENDING, JobState.SCHEDULED, JobState.RETRYING]);
const canChange = new Set([JobState.PENDING, JobState.SCHEDULED, JobState.HELD]);
const allowCancel = [
  HoldKind.QUESTION,
  HoldKind.BUDGET,
  HoldKind.JOB_BUDGET,
  HoldKind.RESERVATION,
  HoldKind.FAILED_SEQUENCE,
];
const allowAnotherHold = [...allowCancel, HoldKind.UNKNOWN_LIMIT];
const mayStop = (holds: readonly Hold[]): boolean => holds.every(({ kind }) => allowCancel.includes(kind));
const cancelledText = (stepCount: number): string => (stepCount > 0 ? "Job asked to cancel" : "Job cancelled");

/** Returns what is the matter with the undo that has parked a job, if one has. */
function undoProblemOf({ state, ending }: Job, steps: readonly StepRecord[]): "failed" | "undecided" | undefined {
  if (state !== JobState.PARKED) return undefined;
  const undos = steps.flatMap((step) => step.undos);
  if (ending > 0 || undos.some((undo) => undo.state === UndoState.FAILED)) return "failed";
  return undos.some(({ undecided }) => undecided) ? "undecided" : undefined;
}

const retryWords = { failed: "Retry undo", undecided: "Undo failed step" };

/** A finished job cannot continue once it was undone or replaced, and an undo job continues only through its workflow. */
function canContinue({ state, undoneCount, retriedAs, undoing }: Job): boolean {
  if (state === JobState.PARKED) return true;
  return (state === JobState.DEAD || state === JobState.CANCELLED) && undoneCount === 0 && !retriedAs && !undoing;
}

/** Returns the warning for a job that the server may delete only with force. */
function forcedRemovalOf({ state, stepCount, parentStep }: Job): Confirmation | undefined {
  if (parentStep !== "") return state === JobState.COMPLETED ? undefined : confirmations.removeChild;
  return !isFinished(state) && (stepCount > 0 || state === JobState.PARKED) ? confirmations.removeWorkflow : undefined;
}

/** A job's actions: buttons for the most common ones, and menu items for the rest. */
export function useJobActions(onDeleted: () => void) {
  const act = useAct();
  const [dialog, setDialog] = useState<ReactNode>(null);
  const close = (): void => setDialog(null);
  const retry = (job: Job) => (): void => void act(calls.retry(job), { done: retriedText("Job queued to run") });
  const overrideNeeds = useOverrideNeeds();
  const confirm = (call: Call, words: Confirmation, onDone?: () => void) => (): void =>
    setDialog(<ConfirmDialog {...words} call={call} onDone={onDone} onClose={close} />);
  const preview = (job: Job, from?: calls.RetryChoice) => (): void =>
    setDialog(<RetryDialog job={job} from={from} onClose={close} />);
  const uncancel = (job: Job) => (): void => void act(calls.uncancel(job), { done: retriedText("Job queued to run") });
  const cancel = (job: Job) =>
    job.stepCount > 0
      ? confirm(calls.cancel(job), confirmations.cancel)
      : (): void => void act(calls.cancel(job), { done: "Job cancelled", undo: uncancel(job) });
  const force = (job: Job) => confirm(calls.forceCancel(job), confirmations.stop);
  const hold = (job: Job) => (): void => void act(calls.hold(job), { done: "Job held" });

  const buttons = (job: Job, steps: readonly StepRecord[]): ReactNode => {
    const undoProblem = undoProblemOf(job, steps);
    const skipWords = undoProblem === "undecided" ? confirmations.keepStep : confirmations.skipUndo;
    const { id, state, holds, stepCount, ending, pointOfNoReturn } = job;
    const skipUndo = calls.retry(job, { skipUndo: true });
    const isOpen = !isFinished(state) && !ending;
    return (
      <>
        <HoldButtons
          key={id}
          jobId={id}
          hold={state === JobState.HELD ? holds[0] : undefined}
          onReject={(hold) => setDialog(<RejectDialog jobId={id} hold={hold} onClose={close} />)}
        />
        {canContinue(job) ? (
          <ActionButton
            call={calls.retry(job)}
            kind="main"
            icon="retrying"
            data-key="r"
            onClick={stepCount > 0 && !undoProblem ? preview(job) : retry(job)}
          >
            {undoProblem ? retryWords[undoProblem] : "Retry"}
          </ActionButton>
        ) : (
          canRetryAsNew(job) &&
          state !== JobState.COMPLETED && (
            <ActionButton
              method={JobService.method.retryJob}
              icon="retrying"
              blocked={missingPermission(overrideNeeds)}
              onClick={preview(job, { asNew: true })}
            >
              Retry as new
            </ActionButton>
          )
        )}
        {undoProblem && (
          <ActionButton
            call={skipUndo}
            icon="move"
            blocked={missingPermission(overrideNeeds)}
            onClick={confirm(skipUndo, skipWords)}
          >
            {skipWords.action}
          </ActionButton>
        )}
        {canWait.has(state) && state !== JobState.PENDING && (
          <ActionButton call={calls.retry(job)} icon="resume" data-key="r" onClick={retry(job)}>
            Run now
          </ActionButton>
        )}
        {state === JobState.PENDING && (
          <ActionButton call={calls.hold(job)} icon="held" data-key="h" onClick={hold(job)}>
            Hold
          </ActionButton>
        )}
        {isOpen && !pointOfNoReturn && (stepCount > 0 || mayStop(holds)) && (
          <ActionButton call={calls.cancel(job)} icon="cancelled" data-key="c" onClick={cancel(job)}>
            Cancel
          </ActionButton>
        )}
        {isOpen && pointOfNoReturn && (
          <ActionButton
            call={calls.undoAnyway(job)}
            icon="rolling_back"
            blocked={missingPermission(overrideNeeds)}
            onClick={confirm(calls.undoAnyway(job), confirmations.undoAnyway)}
          >
            Undo anyway
          </ActionButton>
        )}
        {!isFinished(state) && ending > 0 && mayStop(holds) && (
          <ActionButton call={calls.forceCancel(job)} icon="cancelled" onClick={force(job)}>
            Stop now
          </ActionButton>
        )}
        {dialog}
      </>
    );
  };

  const menu = (job: Job): MenuItem[] => {
    const { id, state } = job;
    const withNote = (label: string, callWith: (job: Job, note?: string) => Call, done: string): MenuItem => ({
      label: `${label} with a note`,
      icon: "edit",
      call: callWith(job),
      act: () =>
        setDialog(
          <NoteDialog
            title={`${label} this job`}
            action={`${label} job`}
            callWith={(note) => callWith(job, note)}
            done={done}
            onClose={close}
          />,
        ),
    });
    const isOpen = !isFinished(state) && !job.ending && job.holds.every(isQuestion);
    const forcedRemoval = forcedRemovalOf(job);
    const remove = calls.remove(job, forcedRemoval !== undefined);
    const canHold = !isFinished(state) && job.holds.every(({ kind }) => allowAnotherHold.includes(kind));
    const signal: MenuItem = {
      label: "Send a signal",
      icon: "signal",
      method: StepService.method.signalJob,
      act: () => setDialog(<SignalDialog jobId={id} onClose={close} />),
    };
    const change: MenuItem = {
      label: "Change",
      icon: "edit",
      method: JobService.method.changeJob,
      act: () => setDialog(<ChangeDialog job={job} onClose={close} />),
    };
    const restart: MenuItem = {
      label: "Retry as new",
      icon: "retrying",
      method: JobService.method.retryJob,
      needs: overrideNeeds,
      act: preview(job, { asNew: true }),
    };
    const stop: MenuItem = {
      label: "Stop without undoing steps",
      icon: "cancelled",
      call: calls.forceCancel(job),
      act: force(job),
    };
    return [
      ...(isOpen && !job.pointOfNoReturn ? [withNote("Cancel", calls.cancel, cancelledText(job.stepCount))] : []),
      ...(isOpen && job.stepCount > 0 ? [stop] : []),
      ...(canHold ? [withNote("Hold", calls.hold, "Job held")] : []),
      ...(canChange.has(state) && job.startedAt === undefined ? [change] : []),
      {
        label: "Move",
        icon: "move",
        method: JobService.method.moveJob,
        act: () => setDialog(<MoveDialog job={job} onClose={close} />),
      },
      ...(canWait.has(state)
        ? [
            {
              label: "Raise priority",
              icon: "up" as const,
              call: calls.prefer(id),
              act: () => void act(calls.prefer(id), { done: "Priority raised to critical" }),
            },
          ]
        : []),
      ...(!isFinished(state) && !job.ending ? [signal] : []),
      ...(canRetryAsNew(job) ? [restart] : []),
      {
        label: "Duplicate",
        icon: "plus",
        method: WorkerService.method.enqueue,
        act: () => setDialog(<EnqueueDialog like={job} onClose={close} />),
      },
      {
        label: "Delete",
        icon: "trash",
        call: remove,
        act: confirm(remove, forcedRemoval ?? confirmations.remove, onDeleted),
      },
    ];
  };
  return { buttons, menu };
}

/**
 * Approves or rejects a job's first hold. If another hold takes its place while the page is open, the user has to
 * acknowledge that before the buttons return. A question has its own buttons, next to its step.
 */
function HoldButtons({ jobId, hold, onReject }: { jobId: string; hold?: Hold; onReject(hold: Hold): void }) {
  const act = useAct();
  const [seenId, setSeenId] = useState<string>();
  if (hold === undefined || isQuestion(hold)) return null;
  if (seenId === undefined) setSeenId(hold.id);
  if (seenId !== hold.id)
    return (
      <Button icon="warn" onClick={() => setSeenId(hold.id)}>
        Review the new hold
      </Button>
    );
  const approve = calls.decide("approve", jobId, hold.id);
  return (
    <>
      <ActionButton method={JobService.method.rejectJob} icon="dead" data-key="d" onClick={() => onReject(hold)}>
        Reject
      </ActionButton>
      <ActionButton
        call={approve}
        kind="main"
        icon="completed"
        data-key="a"
        onClick={() => void act(approve, { done: decidedText("Approved", hold) })}
      >
        Approve
      </ActionButton>
    </>
  );
}

interface JobDialogProps {
  jobId: string;
  onClose(): void;
}

interface Confirmation {
  title: string;
  action: string;
  text: string;
  /** The toast after a success. */
  done: string;
}

const confirmations = {
  cancel: {
    title: "Cancel this workflow",
    action: "Cancel job",
    text: "It starts no more steps, its children are cancelled, and its steps are undone, latest first.",
    done: "Job asked to cancel",
  },
  stop: {
    title: "Stop this job now",
    action: "Stop job",
    text: "The job and its children are cancelled at once. No further step is undone, so a payment stays in place.",
    done: "Job cancelled",
  },
  undoAnyway: {
    title: "Undo this workflow anyway",
    action: "Cancel and undo",
    text: "It has passed a point of no return. Its other steps are undone, but the irreversible step's work stays in place.",
    done: "Job asked to cancel",
  },
  skipUndo: {
    title: "Skip the failed undo",
    action: "Skip undo",
    text: "That undo never runs again, so its step's work stays in place. The job then goes on, or continues its rollback with the earlier steps.",
    done: "Undo skipped",
  },
  keepStep: {
    title: "Keep the failed step",
    action: "Keep failed step",
    text: "Its undo does not run, so whatever the step has done stays in place. The job then goes on.",
    done: "Step kept",
  },
  remove: {
    title: "Delete this job",
    action: "Delete job",
    text: "The job's payload, result and history will be deleted. Only a backup can undo this.",
    done: "Job deleted",
  },
  removeChild: {
    title: "Delete this part of a workflow",
    action: "Delete without undoing",
    text: "A retry of its workflow can no longer resume it, and its remaining undos never run. Only a backup can bring the job back.",
    done: "Job deleted",
  },
  removeWorkflow: {
    title: "Delete this unfinished workflow",
    action: "Delete without undoing",
    text: "Its unfinished children are deleted too. Its remaining undos never run, so a payment stays in place. Only a backup can bring the job back.",
    done: "Job deleted",
  },
} satisfies Record<string, Confirmation>;

interface ConfirmDialogProps extends Confirmation {
  call: Call;
  onDone?(): void;
  onClose(): void;
}

function ConfirmDialog({ text, done, onDone, ...dialog }: ConfirmDialogProps) {
  const act = useAct();
  const send = async (): Promise<boolean> => {
    const isDone = await act(dialog.call, { done });
    if (isDone) onDone?.();
    return isDone;
  };
  return (
    <Dialog {...dialog} danger onAct={send}>
      <p>{text}</p>
    </Dialog>
  );
}

function MoveDialog({ job, onClose }: { job: Job; onClose(): void }) {
  const act = useAct();
  const [typed, setTyped] = useState("");
  const queue = typed.trim();
  return (
    <Dialog
      title="Move this job"
      action="Move job"
      blocked={queue === "" ? "Enter a queue name first" : undefined}
      call={calls.move(job, queue)}
      onAct={() => act(calls.move(job, queue), { done: `Job moved to ${queue}` })}
      onClose={onClose}
    >
      <TextField label="Destination queue" value={typed} onText={setTyped} spellCheck={false} />
    </Dialog>
  );
}

function RejectDialog({ jobId, hold, onClose }: JobDialogProps & { hold: Hold }) {
  const act = useAct();
  const [note, setNote] = useState("");
  const call = calls.decide("reject", jobId, hold.id, note);
  return (
    <Dialog
      title="Reject this job"
      action="Reject job"
      danger
      call={call}
      onAct={() => act(call, { done: decidedText("Rejected", hold) })}
      onClose={onClose}
    >
      <p className="question">{holdText(hold)}</p>
      <p>A rejected job becomes dead, after a rollback if it has undos. If you retry it, it is held again.</p>
      <TextField label="Reason" value={note} onText={setNote} maxLength={4096} />
    </Dialog>
  );
}
