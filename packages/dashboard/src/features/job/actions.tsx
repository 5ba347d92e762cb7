// The actions for one job, and their dialogs.

import type { ExplainJobResponse } from "@corvo/gen/corvo/v1/explain_pb.js";
import { type Job, JobService, JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { type StepRecord, StepService } from "@corvo/gen/corvo/v1/step_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type ReactNode, useState } from "react";
import type { Call } from "../../api/call.js";
import * as calls from "../../api/job-calls.js";
import { useAct } from "../../components/act.js";
import { ActionButton } from "../../components/button.js";
import { Dialog } from "../../components/dialog.js";
import { TextField } from "../../components/form.js";
import type { MenuItem } from "../../components/menu.js";
import { NoteDialog } from "../../components/note-dialog.js";
import { isFinished } from "../../words/states.js";
import { waitsOnlyForSteps } from "../../words/steps.js";
import { EnqueueDialog } from "../enqueue/enqueue-dialog.js";
import { RetryDialog, SignalDialog } from "../steps/step-actions.js";

const canWait = new Set([JobState.PENDING, JobState.SCHEDULED, JobState.RETRYING]);

/** A job's actions: buttons for the most common ones, and menu items for the rest. */
export function useJobActions(
  onDeleted: () => void,
  steps: readonly StepRecord[],
  explained: ExplainJobResponse | undefined,
) {
  const act = useAct();
  const [dialog, setDialog] = useState<ReactNode>(null);
  const close = (): void => setDialog(null);
  const retry = (id: string) => (): void => void act(calls.retry(id), { done: "Job queued to run" });
  const approve = (id: string) => (): void => void act(calls.approve(id), { done: "Job approved" });
  const cancel = (id: string) => (): void => void act(calls.cancel(id), { done: "Job cancelled", undo: retry(id) });
  const hold = (id: string) => (): void => void act(calls.hold(id), { done: "Job held", undo: approve(id) });

  // A question has its own buttons. Rejecting it does not make the job dead, and its job can be cancelled.
  const isOnHold = (state: JobState, suspended: boolean): boolean =>
    state === JobState.HELD && (!suspended || (explained?.state === "held" && !waitsOnlyForSteps(explained)));

  const buttons = ({ id, state, suspended }: Job): ReactNode => (
    <>
      {isOnHold(state, suspended) && (
        <>
          <ActionButton
            method={JobService.method.rejectJob}
            icon="dead"
            data-key="d"
            onClick={() => setDialog(<RejectDialog jobId={id} onClose={close} />)}
          >
            Reject
          </ActionButton>
          <ActionButton call={calls.approve(id)} kind="main" icon="completed" data-key="a" onClick={approve(id)}>
            Approve
          </ActionButton>
        </>
      )}
      {(state === JobState.DEAD || state === JobState.CANCELLED) && (
        <ActionButton call={calls.retry(id)} kind="main" icon="retrying" data-key="r" onClick={retry(id)}>
          Retry
        </ActionButton>
      )}
      {canWait.has(state) && state !== JobState.PENDING && !suspended && (
        <ActionButton call={calls.retry(id)} icon="resume" data-key="r" onClick={retry(id)}>
          Run now
        </ActionButton>
      )}
      {state === JobState.PENDING && (
        <ActionButton call={calls.hold(id)} icon="held" data-key="h" onClick={hold(id)}>
          Hold
        </ActionButton>
      )}
      {!isFinished(state) && !isOnHold(state, suspended) && (
        <ActionButton call={calls.cancel(id)} icon="cancelled" data-key="c" onClick={cancel(id)}>
          Cancel
        </ActionButton>
      )}
      {dialog}
    </>
  );

  const menu = (job: Job): MenuItem[] => {
    const { id, state } = job;
    const withNote = (label: string, callWith: (id: string, note?: string) => Call, done: string): MenuItem => ({
      label: `${label} with a note`,
      icon: "edit",
      call: callWith(id),
      act: () =>
        setDialog(
          <NoteDialog
            title={`${label} this job`}
            action={`${label} job`}
            callWith={(note) => callWith(id, note)}
            done={done}
            onClose={close}
          />,
        ),
    });
    const isOpen = !isFinished(state) && state !== JobState.HELD;
    const signal: MenuItem = {
      label: "Send a signal",
      icon: "signal",
      method: StepService.method.signalJob,
      act: () => setDialog(<SignalDialog jobId={id} onClose={close} />),
    };
    const restart: MenuItem = {
      label: "Retry from the start",
      icon: "retrying",
      method: JobService.method.retryJob,
      act: () => setDialog(<RetryDialog jobId={id} steps={steps} onClose={close} />),
    };
    return [
      ...(isOpen ? [withNote("Cancel", calls.cancel, "Job cancelled")] : []),
      ...(isOpen ? [withNote("Hold", calls.hold, "Job held")] : []),
      {
        label: "Move",
        icon: "move",
        method: JobService.method.moveJob,
        act: () => setDialog(<MoveDialog jobId={id} onClose={close} />),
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
      ...(!isFinished(state) ? [signal] : steps.length > 0 ? [restart] : []),
      {
        label: "Duplicate",
        icon: "plus",
        method: WorkerService.method.enqueue,
        act: () => setDialog(<EnqueueDialog like={job} onClose={close} />),
      },
      {
        label: "Delete",
        icon: "trash",
        call: calls.remove(id),
        act: () => setDialog(<DeleteDialog jobId={id} onDeleted={onDeleted} onClose={close} />),
      },
    ];
  };
  return { buttons, menu };
}

interface JobDialogProps {
  jobId: string;
  onClose(): void;
}

function DeleteDialog({ jobId, onDeleted, onClose }: JobDialogProps & { onDeleted(): void }) {
  const act = useAct();
  const remove = async (): Promise<boolean> => {
    const done = await act(calls.remove(jobId), { done: "Job deleted" });
    if (done) onDeleted();
    return done;
  };
  return (
    <Dialog
      title="Delete this job"
      action="Delete job"
      danger
      call={calls.remove(jobId)}
      onClose={onClose}
      onAct={remove}
    >
      <p>The job's payload, result and history will be deleted. This cannot be undone.</p>
    </Dialog>
  );
}

function MoveDialog({ jobId, onClose }: JobDialogProps) {
  const act = useAct();
  const [typed, setTyped] = useState("");
  const queue = typed.trim();
  return (
    <Dialog
      title="Move this job"
      action="Move job"
      blocked={queue === "" ? "Enter a queue name first" : undefined}
      call={calls.move(jobId, queue)}
      onAct={() => act(calls.move(jobId, queue), { done: `Job moved to ${queue}` })}
      onClose={onClose}
    >
      <TextField label="Destination queue" value={typed} onText={setTyped} spellCheck={false} />
    </Dialog>
  );
}

function RejectDialog({ jobId, onClose }: JobDialogProps) {
  const act = useAct();
  const [note, setNote] = useState("");
  return (
    <Dialog
      title="Reject this job"
      action="Reject job"
      danger
      call={calls.reject(jobId, note)}
      onAct={() => act(calls.reject(jobId, note), { done: "Job rejected" })}
      onClose={onClose}
    >
      <p>A rejected job becomes dead. You can retry it later.</p>
      <TextField label="Reason" value={note} onText={setNote} maxLength={4096} />
    </Dialog>
  );
}
