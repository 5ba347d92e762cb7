// The dialog that creates or edits a schedule.
import { skipToken } from "@connectrpc/connect-query";
import { OverlapPolicy, type Schedule, ScheduleService } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { useState } from "react";
import { describeError } from "../../api/errors.js";
import { useNow } from "../../api/server-status.js";
import { useAdd } from "../../components/add.js";
import { Dialog } from "../../components/dialog.js";
import { useEdit } from "../../components/edit.js";
import { Select, TextField } from "../../components/form.js";
import { JsonField, jsonError } from "../../components/json-field.js";
import { useLive } from "../../live/use-live.js";
import { msOf, timesByOffset } from "../../words/time.js";
import { putCall } from "./put.js";

const { nextRuns } = ScheduleService.method;

const overlaps = [
  { value: "allow", label: "Run anyway", policy: OverlapPolicy.ALLOW },
  { value: "skip", label: "Skip this run", policy: OverlapPolicy.SKIP },
  { value: "buffer_one", label: "Run when the previous job finishes", policy: OverlapPolicy.BUFFER_ONE },
  { value: "cancel_previous", label: "Cancel the previous job, then run", policy: OverlapPolicy.CANCEL_PREVIOUS },
];

interface ScheduleDialogProps {
  /** The schedule to edit. Without it, the dialog creates a new schedule. */
  edited?: Schedule;
  /**
   * The names that are already in use, for a warning while the user types. It is `unknown` if there are too many to
   * list.
   */
  taken?: readonly string[] | "unknown";
  onClose(): void;
}

export function ScheduleDialog({ edited, taken = [], onClose }: ScheduleDialogProps) {
  const edit = useEdit();
  const [typed, setTyped] = useState({
    name: edited?.name ?? "",
    cron: edited?.cron ?? "",
    timezone: edited?.timezone ?? "",
    queue: edited?.job?.queue ?? "",
    payload: edited?.job?.payloadJson || "{}",
  });
  const [overlap, setOverlap] = useState(overlaps.find(({ policy }) => policy === edited?.overlap) ?? overlaps[0]);
  const field = (key: keyof typeof typed) => ({
    value: typed[key],
    onText: (text: string) => setTyped({ ...typed, [key]: text }),
  });
  const name = edited?.name ?? typed.name.trim();
  const queue = typed.queue === edited?.job?.queue ? typed.queue : typed.queue.trim();
  const [cron, timezone] = [typed.cron.trim(), typed.timezone.trim()];
  const asked = taken === "unknown" && name !== "" ? { name } : skipToken;
  const existing = useLive(ScheduleService.method.getSchedule, asked, { everyMs: false }).data;
  const isKnown = taken === "unknown" ? existing?.schedule?.name === name : taken.includes(name);
  const { add, isTaken } = useAdd(name);
  const nameError = isKnown || isTaken ? "A schedule with this name already exists" : undefined;
  const payloadError = jsonError(typed.payload);
  const put = putCall({ name, cron, timezone, queue, payload: typed.payload, overlap: overlap.policy }, edited);
  return (
    <Dialog
      title={edited ? `Edit ${name}` : "Add schedule"}
      action={edited ? "Save schedule" : "Add schedule"}
      blocked={
        name && cron && queue ? (nameError ?? payloadError) : "Enter a name, a queue and a cron expression first"
      }
      call={put}
      onAct={() => (edited ? edit(edited, put, { done: `Saved ${name}` }) : add(put, { done: `Added ${name}` }))}
      onClose={onClose}
    >
      <div className="pairs">
        <TextField label="Name" maxLength={255} readOnly={edited !== undefined} fault={nameError} {...field("name")} />
        <TextField label="Queue" spellCheck={false} {...field("queue")} />
        <TextField label="Cron expression" placeholder="30 2 * * *" spellCheck={false} {...field("cron")} />
        <TextField label="Time zone" placeholder="UTC" spellCheck={false} {...field("timezone")} />
      </div>
      <NextRuns cron={cron} timezone={timezone} />
      <JsonField label="Payload (JSON)" rows={3} fault={payloadError} {...field("payload")} />
      <Select
        label="If the previous job has not finished"
        value={overlap.value}
        choices={overlaps}
        onChoose={(chosen) => setOverlap(overlaps.find(({ value }) => value === chosen)!)}
      />
    </Dialog>
  );
}

/** Shows the next run times of an expression while the user types it. */
function NextRuns({ cron, timezone }: { cron: string; timezone: string }) {
  const now = useNow();
  const { data, error } = useLive(nextRuns, cron === "" ? skipToken : { cron, timezone, count: 5 }, { everyMs: false });
  const times = data?.runs.map((run) => msOf(run) ?? 0);
  const next = times?.length ? `Next runs ${timesByOffset(times, now)}` : times && "This schedule would never run.";
  const hint = "Enter five cron fields (minute, hour, day, month, weekday), or a shortcut such as @daily or @every 5m.";
  return <p className="next-runs t-12 muted">{error ? describeError(error).title : (cron !== "" && next) || hint}</p>;
}
