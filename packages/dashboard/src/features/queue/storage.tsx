// Shows how much disk space a queue uses, and edits its retention and its text index.
import type { Queue, Retention } from "@corvo/gen/corvo/v1/queue_pb.js";
import { StorageService } from "@corvo/gen/corvo/v1/storage_pb.js";
import { parsePeriodMs, parseSize, periodText, retentionLosses, sizeText } from "@corvo/sdk/where";
import { type ReactNode, useState } from "react";
import type { Call } from "../../api/call.js";
import { useAct } from "../../components/act.js";
import { ActionButton } from "../../components/button.js";
import { Dialog } from "../../components/dialog.js";
import { useEdit } from "../../components/edit.js";
import { TextField } from "../../components/form.js";
import { usePolled } from "../../live/use-polled.js";
import { bytes } from "../../words/numbers.js";
import { finishedStates, type RetentionChange } from "../../words/retention.js";
import * as calls from "./calls.js";
import { readQueue } from "./read-queue.js";

export function Storage({ queue }: { queue: Queue }) {
  const act = useAct();
  const saveEdit = useEdit();
  const defaults = usePolled("cluster")?.defaultRetention;
  const [dialog, setDialog] = useState<ReactNode>(null);
  const close = (): void => setDialog(null);
  const { name, retention, textIndex } = queue;

  /** Makes a change, after a confirmation if it can delete jobs. Resolves with true if nothing more is to be shown. */
  const change = async (seen: Queue, call: Call, changed?: RetentionChange): Promise<boolean> => {
    const save = () => saveEdit(seen, call, { done: `Retention of ${name} saved` });
    // A save after a conflict replaces a retention that the user did not begin with.
    const current = await readQueue(name);
    if (current === undefined) return false;
    const after = changed === undefined ? {} : { ...current.retention, ...changed };
    const losses = retentionLosses(current.retention, after, defaults);
    if (losses === "") return Boolean(await save());
    setDialog(
      <Dialog
        title={`Shorten the retention of ${name}`}
        action="Save and delete jobs"
        danger
        call={call}
        onAct={save}
        onClose={close}
      >
        <p>This deletes {losses}, now and in future. This cannot be undone.</p>
      </Dialog>,
    );
    return false;
  };
  const edit = async (): Promise<void> => {
    const seen = await readQueue(name);
    if (seen === undefined) return;
    const save = (call: Call, changed: RetentionChange) => change(seen, call, changed);
    setDialog(<RetentionDialog queue={seen} defaults={defaults} onSave={save} onClose={close} />);
  };
  const reset = async (): Promise<void> => {
    const seen = await readQueue(name);
    if (seen !== undefined) await change(seen, calls.removeRetention(name));
  };
  const toggleIndex = calls.setTextIndex(name, !textIndex);

  return (
    <section className="band" aria-label="Storage">
      <div className="w2 limits">
        <div className="cap">
          <h2>Disk usage</h2>
          <span className="t-12 muted">on each node</span>
        </div>
        <dl>
          <dt>Large payloads of unfinished jobs</dt>
          <dd>{bytes(queue.unfinishedBytes)}</dd>
          <dt>Finished jobs</dt>
          <dd>{bytes(queue.finishedBytes)}</dd>
          <dt>Size limit for finished jobs</dt>
          <dd>{retention?.maxBytes ? bytes(retention.maxBytes) : <span className="faint">no limit</span>}</dd>
        </dl>
      </div>
      <div className="w2 limits">
        <div className="cap">
          <h2>Retention</h2>
          <span className="cap-actions">
            {retention && (
              <ActionButton call={calls.removeRetention(name)} kind="quiet" onClick={() => void reset()}>
                Use defaults
              </ActionButton>
            )}
            <ActionButton
              method={StorageService.method.setRetention}
              kind="quiet"
              icon="edit"
              label="Edit: Retention"
              onClick={() => void edit()}
            />
          </span>
        </div>
        <dl>
          {finishedStates.map(({ field, title }) => [
            <dt key={title}>{title}</dt>,
            <dd key={field}>
              {retention?.[field] === undefined ? (
                <span className="faint">{defaultText(defaults?.[field])}</span>
              ) : (
                periodText(Number(retention[field]))
              )}
            </dd>,
          ])}
        </dl>
      </div>
      <div className="w2">
        <div className="cap">
          <h2>Text index</h2>
          <span className="cap-actions">
            <ActionButton
              call={toggleIndex}
              kind="quiet"
              onClick={() =>
                void act(toggleIndex, { done: `Text index of ${name} turned ${textIndex ? "off" : "on"}` })
              }
            >
              {textIndex ? "Turn off" : "Turn on"}
            </ActionButton>
          </span>
        </div>
        <p className="muted">
          {textIndex
            ? "The index is on. Searches for text are fast, but each job costs more CPU time and disk space."
            : "The index is off. A search for text reads the payloads, which is slow if the queue is very large."}
        </p>
      </div>
      {dialog}
    </section>
  );
}

const defaultText = (ms: bigint | undefined): string =>
  ms === undefined ? "server default" : `${periodText(Number(ms))} (server default)`;

interface RetentionDialogProps {
  queue: Queue;
  defaults: Retention | undefined;
  /** Receives the call, and the fields that it changes. */
  onSave(call: Call, changed: RetentionChange): Promise<boolean>;
  onClose(): void;
}

/** Sends only the fields that the user has changed, so that the others keep following the server's defaults. */
function RetentionDialog({ queue: { name, retention }, defaults, onSave, onClose }: RetentionDialogProps) {
  const [typed, setTyped] = useState<Partial<Record<keyof RetentionChange, string>>>({});
  const changed: RetentionChange = {};
  const periods = finishedStates.map(({ field, title }) => {
    const ownMs = retention?.[field];
    const text = typed[field] ?? (ownMs === undefined ? "" : periodText(Number(ownMs)));
    const ms = parsePeriodMs(text.trim());
    if (ms !== undefined && BigInt(ms) !== ownMs) changed[field] = BigInt(ms);
    const isValid = ms !== undefined || (text.trim() === "" && ownMs === undefined);
    const fault = isValid ? undefined : "Enter a duration such as 0s, 15m, 1h or 30d";
    return {
      field,
      label: `Keep ${title.toLowerCase()} for`,
      text,
      fault,
      placeholder: defaultText(defaults?.[field]),
    };
  });
  const ownBytes = retention?.maxBytes ?? 0n;
  const text = typed.maxBytes ?? (ownBytes === 0n ? "" : sizeText(Number(ownBytes)));
  const size = parseSize(text.trim() || "0");
  if (size !== undefined && BigInt(size) !== ownBytes) changed.maxBytes = BigInt(size);
  const fault = size === undefined ? "Enter a size such as 500MB or 10GB" : undefined;
  const fields = [...periods, { field: "maxBytes", label: "Size limit", text, fault, placeholder: "no limit" }];
  const call = calls.setRetention(name, changed);
  return (
    <Dialog
      title={`Retention of ${name}`}
      action="Save retention"
      blocked={
        fields.find((one) => one.fault)?.fault ??
        (Object.keys(changed).length === 0 ? "Nothing has changed" : undefined)
      }
      call={call}
      onAct={() => onSave(call, changed)}
      onClose={onClose}
    >
      {fields.map(({ field, text, ...input }) => (
        <TextField key={field} {...input} value={text} onText={(value) => setTyped({ ...typed, [field]: value })} />
      ))}
      <p className="t-12 muted">
        Above the size limit, the oldest completed jobs are deleted early, and dead ones last. Unfinished jobs are never
        deleted.
      </p>
    </Dialog>
  );
}
