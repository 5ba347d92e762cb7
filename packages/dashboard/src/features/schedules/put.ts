// Builds the call that saves a schedule.
import { create, equals } from "@bufbuild/protobuf";
import { CatchUpPolicy, OverlapPolicy, type Schedule, ScheduleService } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type Call, call } from "../../api/call.js";
import { corvo, flag } from "../../api/shell.js";

/** The fields of the schedule dialog. */
export interface ScheduleFields {
  name: string;
  cron: string;
  timezone: string;
  queue: string;
  payload: string;
  overlap: OverlapPolicy;
}

/** The server replaces a schedule as a whole, so the call also has what the dialog does not show of the one `before`. */
export function putCall({ name, cron, timezone, queue, payload, overlap }: ScheduleFields, before?: Schedule): Call {
  const { catchUp, jitter, description } = before ?? {};
  const plain = create(EnqueueRequestSchema, { queue, payloadJson: payload });
  const job = { ...(before?.job ?? plain), queue, payloadJson: payload };
  const command = corvo(
    ...["schedule", "set", name || "NAME", cron || "WHEN", queue || "QUEUE", payload],
    ...[...flag("timezone", timezone), ...flag("overlap", OverlapPolicy[overlap].toLowerCase())],
    ...flag("catch-up", catchUp === undefined ? "" : CatchUpPolicy[catchUp].toLowerCase()),
    ...[...flag("jitter", jitter), ...flag("description", description), ...flag("reset", before !== undefined)],
  );
  return call(
    ScheduleService.method.putSchedule,
    { name, cron, timezone, overlap, catchUp, jitter, description, job },
    // The command would drop further settings of the job. The line for curl has them.
    equals(EnqueueRequestSchema, job, plain) ? command : "",
  );
}
