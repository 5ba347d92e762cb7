// Reads a schedule for editing, and builds the call that saves it.
import { create, equals } from "@bufbuild/protobuf";
import { Code, ConnectError, createClient } from "@connectrpc/connect";
import { CatchUpPolicy, OverlapPolicy, type Schedule, ScheduleService } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type Call, call } from "../../api/call.js";
import { corvo, flag } from "../../api/shell.js";
import { transport } from "../../api/transport.js";

/** The fields of the schedule dialog. */
export interface ScheduleFields {
  name: string;
  cron: string;
  timezone: string;
  queue: string;
  payload: string;
  overlap: OverlapPolicy;
}

const schedules = createClient(ScheduleService, transport);

/** Fetches a schedule. It tries the list first, because browsers log a "not found" response as a console error. */
export async function readSchedule(name: string): Promise<Schedule | undefined> {
  const page = await schedules.listSchedules({ limit: 1000 });
  if (page.nextPageToken === "") return page.schedules.find((schedule) => schedule.name === name);
  try {
    return (await schedules.getSchedule({ name })).schedule;
  } catch (cause) {
    if (ConnectError.from(cause).code === Code.NotFound) return undefined;
    throw cause;
  }
}

/** The fields of a schedule that `putCall` writes. */
export const putFields = ["cron", "timezone", "overlap", "catchUp", "jitter", "description", "job"] as const;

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
