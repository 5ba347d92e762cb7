import { skipToken } from "@connectrpc/connect-query";
import { OverlapPolicy, ScheduleService } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { useState } from "react";
import { useAct } from "../../api/act.js";
import { call } from "../../api/call.js";
import { refusalOf } from "../../api/errors.js";
import { Dialog } from "../../components/dialog.js";
import { Select, TextField } from "../../components/form.js";
import { JsonField, jsonFault } from "../../components/json-field.js";
import { useNow } from "../../live/pulse.js";
import { useLive } from "../../live/use-live.js";
import { corvo, flag } from "../../words/shell.js";
import { clock, msOf, offsetText } from "../../words/time.js";

const { putSchedule, nextRuns } = ScheduleService.method;

const overlaps = [
  { value: "skip", label: "Add no job", policy: OverlapPolicy.SKIP },
  { value: "allow", label: "Add the job anyway", policy: OverlapPolicy.ALLOW },
  { value: "buffer_one", label: "Add the job when that one has ended", policy: OverlapPolicy.BUFFER_ONE },
  { value: "cancel_previous", label: "Cancel that one, then add the job", policy: OverlapPolicy.CANCEL_PREVIOUS },
];

/** `taken`: names of the schedules that exist. The server would replace such a schedule. */
export function ScheduleDialog({ taken, onClose }: { taken: readonly string[]; onClose(): void }) {
  const act = useAct();
  const [typed, setTyped] = useState({ name: "", cron: "", timezone: "", queue: "", payload: "{}" });
  const [overlap, setOverlap] = useState("skip");
  const field = (key: keyof typeof typed) => ({
    value: typed[key],
    onText: (text: string) => setTyped({ ...typed, [key]: text }),
  });
  const [name, cron, timezone, queue] = [typed.name, typed.cron, typed.timezone, typed.queue].map((text) =>
    text.trim(),
  );
  const nameFault = taken.includes(name) ? "A schedule has this name already" : undefined;
  const payloadFault = jsonFault(typed.payload);
  const put = call(
    putSchedule,
    {
      name,
      cron,
      timezone,
      overlap: overlaps.find(({ value }) => value === overlap)?.policy,
      job: { queue, payloadJson: typed.payload },
    },
    corvo(
      ...["schedule", "create", name || "NAME", cron || "WHEN", queue || "QUEUE", typed.payload],
      ...[...flag("timezone", timezone), ...flag("overlap", overlap)],
    ),
  );
  return (
    <Dialog
      title="Add schedule"
      action="Add schedule"
      blocked={name && cron && queue ? (nameFault ?? payloadFault) : "Type a name, a time and a queue first"}
      call={put}
      onAct={() => act(put, { done: `${name} is added` })}
      onClose={onClose}
    >
      <div className="pairs">
        <TextField label="Name" maxLength={255} fault={nameFault} {...field("name")} />
        <TextField label="Queue" spellCheck={false} {...field("queue")} />
        <TextField label="When" placeholder="30 2 * * *" spellCheck={false} {...field("cron")} />
        <TextField label="Time zone" placeholder="UTC" spellCheck={false} {...field("timezone")} />
      </div>
      <NextRuns cron={cron} timezone={timezone} />
      <JsonField label="Payload, JSON" rows={3} fault={payloadFault} {...field("payload")} />
      <Select label="If the last job has not ended" value={overlap} choices={overlaps} onChoose={setOverlap} />
    </Dialog>
  );
}

/** What the server makes of an expression, while it is typed. */
function NextRuns({ cron, timezone }: { cron: string; timezone: string }) {
  const now = useNow();
  const { data, error } = useLive(nextRuns, cron === "" ? skipToken : { cron, timezone, count: 5 }, { everyMs: false });
  const times = data?.runs.map((run) => clock(msOf(run) ?? 0, now, { seconds: run.seconds % 60n !== 0n }));
  const next = times?.length ? `Next, in ${offsetText(now)}: ${times.join(" · ")}` : times && "It never runs.";
  const hint = "Minute, hour, day, month and weekday, as in cron; or @daily, or @every 5m.";
  return <p className="next-runs t-12 muted">{error ? refusalOf(error).title : (cron !== "" && next) || hint}</p>;
}
