// The dialog that changes the time, the priority or the payload of a job that has not started.
import { timestampMs } from "@bufbuild/protobuf/wkt";
import type { Job } from "@corvo/gen/corvo/v1/job_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { useState } from "react";
import { change } from "../../api/job-calls.js";
import { useSession } from "../../api/session.js";
import { useActOnce } from "../../components/act.js";
import { Dialog } from "../../components/dialog.js";
import { Select, TextField } from "../../components/form.js";
import { JsonField, jsonError } from "../../components/json-field.js";
import { priorityChoices, priorityName } from "../../words/states.js";
import { offsetText } from "../../words/time.js";
import { wallTime, withOffset } from "../../words/wall-time.js";

/** Sends only the fields that the user has edited. */
export function ChangeDialog({ job, onClose }: { job: Job; onClose(): void }) {
  const act = useActOnce();
  const mayReplacePayload = useSession().may(WorkerService.method.enqueue) && job.payloadJson !== "";
  const firstTime = job.scheduledAt ? wallTime(Number(job.scheduledAt.seconds) * 1000) : "";
  const firstPriority = priorityName(job.priority);
  const [time, setTime] = useState(firstTime);
  const [priority, setPriority] = useState(firstPriority);
  const [payload, setPayload] = useState(job.payloadJson);

  const instant = withOffset(time);
  const timeFault = time !== "" && instant === undefined ? "This time does not exist in the time zone" : undefined;
  const payloadFault = payload === job.payloadJson ? undefined : jsonError(payload);
  const changes = {
    runAt: time === firstTime ? undefined : (instant ?? "now"),
    priority: priority === firstPriority ? undefined : priority,
    payloadJson: payload === job.payloadJson ? undefined : payload,
  };
  const isEdited = Object.values(changes).some((value) => value !== undefined);
  const call = change(job, changes);
  const zone = offsetText(instant ? Date.parse(instant) : timestampMs(job.createdAt!));
  return (
    <Dialog
      title="Change this job"
      action="Change job"
      blocked={timeFault ?? payloadFault ?? (isEdited ? undefined : "Edit one of the fields first")}
      call={call}
      onAct={() => act(call, { done: "Job changed" })}
      onClose={onClose}
    >
      <div className="pairs">
        <TextField label={`Run at (${zone})`} type="datetime-local" value={time} fault={timeFault} onText={setTime} />
        <Select label="Priority" value={priority} choices={priorityChoices(firstPriority)} onChoose={setPriority} />
      </div>
      {mayReplacePayload && (
        <JsonField label="Payload (JSON)" rows={8} value={payload} fault={payloadFault} onText={setPayload} />
      )}
      <p className="t-12 muted">Without a time, the job is ready now. It keeps its keys, tags and limits.</p>
    </Dialog>
  );
}
