import type { Queue } from "@corvo/gen/corvo/v1/queue_pb.js";
import { type ReactNode, useState } from "react";
import { useAct } from "../../api/act.js";
import { DestroyDialog, Dialog } from "../../components/dialog.js";
import type { MenuItem } from "../../components/menu.js";
import { NoteDialog } from "../../components/note-dialog.js";
import { count } from "../../words/numbers.js";
import * as calls from "./calls.js";

/** What can be done with a queue, and the dialog that is open for it. */
export function useQueueActions(onDestroyed?: () => void) {
  const act = useAct();
  const [dialog, setDialog] = useState<ReactNode>(null);
  const close = (): void => setDialog(null);

  const resume = (name: string): void =>
    void act(calls.resume(name), { done: `${name} runs again`, undo: () => pause(name) });
  const pause = (name: string): void =>
    void act(calls.pause(name), { done: `${name} is paused`, undo: () => resume(name) });
  const pauseWithNote = (name: string): void =>
    setDialog(
      <NoteDialog
        title={`Pause ${name}`}
        action="Pause queue"
        callWith={(note) => calls.pause(name, note)}
        done={`${name} is paused`}
        onClose={close}
      />,
    );

  const clear = ({ name, pending, scheduled }: Queue): void => {
    const jobs = count(pending + scheduled, "job");
    setDialog(
      <Dialog
        title={`Delete the waiting jobs of ${name}`}
        action={`Delete ${jobs}`}
        danger
        call={calls.clear(name)}
        onAct={() => act(calls.clear(name), { done: `The waiting jobs of ${name} are deleted` })}
        onClose={close}
      >
        <p>{jobs} are deleted, pending and scheduled ones. Running jobs go on. Nothing brings them back.</p>
      </Dialog>,
    );
  };
  const destroy = ({ name, enqueued }: Queue): void =>
    setDialog(
      <DestroyDialog
        name={name}
        title={`Destroy ${name}`}
        action="Destroy"
        call={calls.destroy(name)}
        onAct={async () => {
          const done = await act(calls.destroy(name), { done: `${name} is destroyed` });
          if (done) onDestroyed?.();
          return done;
        }}
        onClose={close}
      >
        <p>
          {count(enqueued, "job")} in every state and the limits of the queue are deleted. Nothing brings them back.
        </p>
      </DestroyDialog>,
    );

  /** Pausing comes first, unless a page has it as a button. */
  const menu = (queue: Queue): MenuItem[] => {
    const { name } = queue;
    return [
      queue.paused
        ? { label: "Resume", icon: "resume", call: calls.resume(name), act: () => resume(name) }
        : { label: "Pause", icon: "pause", call: calls.pause(name), hint: "start nothing", act: () => pause(name) },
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
        hint: "finish what runs, start nothing",
        act: () => void act(calls.drain(name), { done: `${name} finishes its running jobs` }),
      },
      { label: "Delete waiting jobs", icon: "trash", call: calls.clear(name), act: () => clear(queue) },
      {
        label: "Destroy",
        icon: "trash",
        call: calls.destroy(name),
        hint: "with everything in it",
        act: () => destroy(queue),
      },
    ];
  };
  return { menu, pause, resume, dialog };
}
