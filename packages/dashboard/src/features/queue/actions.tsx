// The actions for one queue, and their dialogs.

import type { ClearQueueResponse, Queue } from "@corvo/gen/corvo/v1/queue_pb.js";
import { type ReactNode, useState } from "react";
import { serverNow } from "../../api/server-status.js";
import { useAct, useActOnce, useDryRun } from "../../components/act.js";
import { DestroyDialog, Dialog } from "../../components/dialog.js";
import type { MenuItem } from "../../components/menu.js";
import { NoteDialog } from "../../components/note-dialog.js";
import { Failed } from "../../components/panel-state.js";
import { pauseText } from "../../components/queue-texts.js";
import { count } from "../../words/numbers.js";
import * as calls from "./calls.js";

/** An admin also sees the queues of other namespaces, such as `acme::mail`, which a pattern does not reach. */
export const isInOwnNamespace = (name: string): boolean => !/^[a-z0-9-]+::/.test(name);

/** Returns the actions for a queue, and the dialog that is currently open for one of them. */
export function useQueueActions(onDestroyed?: () => void) {
  const act = useAct();
  const [dialog, setDialog] = useState<ReactNode>(null);
  const close = (): void => setDialog(null);

  const resume = (name: string, pauseId: string): void =>
    void act(calls.resume(name, pauseId), { done: `Resumed ${name}`, undo: () => pause(name) });
  const pause = (name: string): void =>
    void act(calls.pause(name), { done: `Paused ${name}`, undoPause: (pauseId) => resume(name, pauseId) });
  const pauseWithNote = (name: string): void =>
    setDialog(
      <NoteDialog
        title={`Pause ${name}`}
        action="Pause queue"
        callWith={(note) => calls.pause(name, note)}
        done={`Paused ${name}`}
        onClose={close}
      />,
    );

  const resumePattern = (pattern: string, pauseId: string) => ({
    label: `Resume ${pattern}`,
    icon: "resume" as const,
    call: calls.resumePattern(pattern, pauseId),
    act: (): void =>
      void act(calls.resumePattern(pattern, pauseId), { done: `Resumed ${pattern}`, undo: pausePattern(pattern).act }),
  });
  const pausePattern = (pattern: string) => ({
    label: `Pause ${pattern}`,
    icon: "pause" as const,
    call: calls.pausePattern(pattern),
    hint: "including new queues",
    act: (): void =>
      void act(calls.pausePattern(pattern), {
        done: `Paused ${pattern}`,
        undoPause: (pauseId) => resumePattern(pattern, pauseId).act(),
      }),
  });
  /** A queue that a pattern has paused can be resumed only together with the pattern's other queues. */
  const resumeItem = (queue: Queue) => {
    const { name, pausedByPattern, pauseId } = queue;
    const hint = pauseText(queue, serverNow());
    if (pausedByPattern && isInOwnNamespace(name)) return { ...resumePattern(pausedByPattern, pauseId), hint };
    const call = calls.resume(name, pauseId);
    return { label: "Resume", icon: "resume" as const, hint, call, act: () => resume(name, pauseId) };
  };
  const groupMenu = (pattern: string, queues: readonly Queue[]): MenuItem[] => {
    const paused = new Map(queues.filter((one) => one.pausedByPattern).map((one) => [one.pausedByPattern, one]));
    return [...(paused.has(pattern) ? [] : [pausePattern(pattern)]), ...Array.from(paused.values(), resumeItem)];
  };

  const clear = (queue: Queue): void => setDialog(<ClearDialog queue={queue} onClose={close} />);
  const destroy = (queue: Queue): void =>
    setDialog(<DeleteQueueDialog queue={queue} onDeleted={onDestroyed} onClose={close} />);

  /** Pausing comes first, unless a page has it as a button. */
  const menu = (queue: Queue): MenuItem[] => {
    const { name } = queue;
    return [
      queue.paused
        ? resumeItem(queue)
        : { label: "Pause", icon: "pause", call: calls.pause(name), hint: "start no new jobs", act: () => pause(name) },
      ...(queue.paused
        ? []
        : [
            {
              label: "Pause with a note",
              icon: "edit" as const,
              call: calls.pause(name),
              act: () => pauseWithNote(name),
            },
          ]),
      {
        label: "Drain",
        icon: "completed",
        call: calls.drain(name),
        hint: "pause, and let running jobs finish",
        act: () => void act(calls.drain(name), { done: `Draining ${name}` }),
      },
      { label: "Delete waiting jobs", icon: "trash", call: calls.clear(name), act: () => clear(queue) },
      {
        label: "Delete queue",
        icon: "trash",
        call: calls.destroy(name),
        hint: "and all its jobs",
        act: () => destroy(queue),
      },
    ];
  };
  return { menu, groupMenu, pause, resumeItem, dialog };
}

interface QueueDialogProps {
  queue: Queue;
  onClose(): void;
}

function DeleteQueueDialog({
  queue: { name, enqueued },
  onDeleted,
  onClose,
}: QueueDialogProps & { onDeleted?(): void }) {
  const act = useAct();
  const { data: counted, error } = useDryRun(calls.destroy(name));
  const destroy = async (): Promise<boolean> => {
    const isDone = await act(calls.destroy(name, counted?.token), { done: `Deleted ${name}` });
    if (isDone) onDeleted?.();
    return isDone;
  };
  return (
    <DestroyDialog
      name={name}
      title={`Delete the queue ${name}`}
      action="Delete queue"
      blocked={counted ? undefined : notCounted}
      call={calls.destroy(name)}
      onAct={destroy}
      onClose={onClose}
    >
      {error && <Failed error={error} />}
      <p>
        This deletes the queue, its limits and its {count(counted?.wouldDelete ?? enqueued, "job")}, whatever their
        state. This cannot be undone.
      </p>
    </DestroyDialog>
  );
}

const notCounted = "The jobs have not been counted yet";

function ClearDialog({ queue: { name }, onClose }: QueueDialogProps) {
  const act = useActOnce();
  const [includeWorkflows, setIncludeWorkflows] = useState(false);
  const [keepDelayed, setKeepDelayed] = useState(false);
  const call = calls.clear(name, includeWorkflows, keepDelayed);
  const { data: counted, error } = useDryRun(call);
  const done = ({ deleted, kept }: ClearQueueResponse): string => {
    const jobs = deleted === undefined ? "the waiting jobs" : count(deleted, "waiting job");
    return `Deleted ${jobs} in ${name}${kept > 0 ? `, and kept ${count(kept, "job")}` : ""}`;
  };
  return (
    <Dialog
      title={`Delete the waiting jobs in ${name}`}
      action={counted ? `Delete up to ${count(counted.wouldDelete ?? 0, "job")}` : "Delete jobs"}
      danger
      blocked={counted ? undefined : notCounted}
      call={call}
      onAct={() => act(calls.clear(name, includeWorkflows, keepDelayed, counted?.token), { done })}
      onClose={onClose}
    >
      {error && <Failed error={error} />}
      <p>
        This deletes the queue's pending and scheduled jobs, {includeWorkflows ? "including" : "except for"} those of
        workflows that have started. Running jobs are not deleted
        {counted?.token && ", nor are jobs that arrive from now on"}. Only a backup can undo this.
      </p>
      <label className="row">
        <input
          type="checkbox"
          className="check"
          checked={includeWorkflows}
          onChange={(event) => setIncludeWorkflows(event.target.checked)}
        />
        Also delete started workflows and their child jobs
      </label>
      <label className="row">
        <input
          type="checkbox"
          className="check"
          checked={keepDelayed}
          onChange={(event) => setKeepDelayed(event.target.checked)}
        />
        Keep the jobs that are delayed until a later time
      </label>
    </Dialog>
  );
}
