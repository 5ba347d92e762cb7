// Creating schedules, which is written by hand because a schedule contains a whole job. The other calls of
// `client.schedules` are generated.

import { CatchUpPolicySchema, OverlapPolicySchema, ScheduleService } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { type CallOptions, type ChangeOptions, changeOptionNames } from "../core/calls.js";
import { checkOptions } from "../core/option-names.js";
import { SchedulesBase } from "../gen/calls.gen.js";
import { checkedType, enumNumber } from "../gen/conversions.js";
import type { AnyJob, JobDefinition } from "../jobs/job.js";
import { enqueueOptionNames } from "../jobs/job-options.gen.js";
import { checkedRequest } from "../jobs/requests.js";
import { type ScheduleOptions, scheduleOptionNames } from "../jobs/schedule-options.js";
import { requireSame } from "../jobs/schema.js";

/** Manages schedules, which enqueue jobs at recurring times. Use it as `client.schedules`. */
export class Schedules extends SchedulesBase {
  /**
   * Creates a schedule, or replaces the schedule with the same name. `cron` is a cron expression with five or six
   * fields, a shortcut such as `@daily`, or an interval such as `@every 5m`. Rejects with a `CorvoError` that names the
   * `field` if the expression or the time zone is invalid.
   */
  async put<Payload>(
    name: string,
    cron: string,
    job: JobDefinition<Payload, unknown, unknown> | string,
    payload: NoInfer<Payload>,
    options: ScheduleOptions & ChangeOptions = {},
  ): Promise<{ id: string; replaced: boolean }> {
    checkOptions("a schedule", options, { ...scheduleOptionNames, ...changeOptionNames });
    const request = await scheduleRequest(name, cron, job, payload, options);
    await this.caller.coder?.encodeJobs([request.job], name);
    const { id, replaced } = await this.caller.change(options, (o, requestId) =>
      this.caller.stub(ScheduleService).putSchedule({ ...request, requestId }, o),
    );
    return { id, replaced };
  }

  /** @internal Repeating a declaration is harmless, so it has no request ID. */
  async declare(
    request: { name: string; schedules: Awaited<ReturnType<typeof scheduleRequest>>[] },
    options: CallOptions,
  ): Promise<{ repeatAfterMs: number }> {
    await this.caller.coder?.each(request.schedules, ({ job, name }) => this.caller.coder!.encodeJobs([job], name));
    const declaration = { ...request, allowEmpty: true };
    return this.caller.read(options, (o) => this.caller.stub(ScheduleService).declareSchedules(declaration, o));
  }
}

const { scheduledAt: _scheduledAt, delayMs: _delayMs, ...scheduledJobNames } = enqueueOptionNames;

/** Builds one schedule as the server takes it. Rejects if the payload does not match the schema of the job. */
export async function scheduleRequest(
  name: string,
  cron: string,
  job: AnyJob,
  payload: unknown,
  options: ScheduleOptions,
) {
  const { timezone = "", jitter = "", paused, description = "" } = options;
  checkOptions("a schedule's job", options.job, scheduledJobNames);
  const request = await checkedRequest(job, payload, options.job ?? {});
  const again = await checkedRequest(job, payload, options.job ?? {});
  const problem = "the schema gives it a new value each time, but all jobs of a schedule have the same payload.";
  requireSame(request.payloadJson, again.payloadJson, "payload", `${problem} Make the value in the handler.`);
  return {
    name,
    cron,
    timezone,
    // A kind of job can have a delay, but the schedule says when its jobs run.
    job: { ...request, scheduledAt: undefined, delayMs: 0n },
    overlap: enumNumber("overlap", OverlapPolicySchema, options.overlap ?? "allow"),
    catchUp: enumNumber("catchUp", CatchUpPolicySchema, options.catchUp ?? "last"),
    jitter: checkedType("jitter", jitter, "string"),
    paused: paused === undefined ? undefined : checkedType("paused", paused, "boolean"),
    description,
  };
}
