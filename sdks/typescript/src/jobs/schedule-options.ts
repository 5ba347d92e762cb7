// The options of a schedule, which a job's definition and `client.schedules` both accept.
import type { OptionNames } from "../core/option-names.js";
import type { CatchUp, Overlap } from "../gen/types.gen.js";
import type { EnqueueOptions } from "./job-options.gen.js";

/** The options of a schedule. */
export interface ScheduleOptions {
  /** The IANA time zone in which the cron expression is evaluated, such as `Europe/Madrid`. Default: UTC. */
  timezone?: string;
  /**
   * What to do if a run is due while the previous job is unfinished: `allow` both jobs (the default), `skip` the run,
   * delay the run until that job finishes (`buffer_one`), or cancel that job (`cancel_previous`).
   */
  overlap?: Overlap;
  /**
   * What to do about runs that were missed while the server was down: enqueue one job for the `last` run (the default),
   * `none`, or one job for each of the latest 100 runs (`all`).
   */
  catchUp?: CatchUp;
  /** Delays each run by up to this duration, such as `30s`, to spread the load. At most one hour. Default: none. */
  jitter?: string;
  /**
   * True pauses the schedule, and false resumes it. By default, an existing schedule keeps its state and a new schedule
   * is active.
   */
  paused?: boolean;
  description?: string;
  /** The options for each job that the schedule enqueues. */
  job?: Omit<EnqueueOptions, "scheduledAt" | "delayMs">;
}

/** A schedule that is part of a job's definition. A worker with the option `scheduleSet` declares it. */
export interface JobSchedule<Payload> extends ScheduleOptions {
  /** Five or six cron fields, `@daily` and the like, or `@every 5m`. */
  cron: string;
  /** The payload of each job. Default: `{}`. */
  payload?: Payload;
  /** Identifies the schedule in its namespace. Default: the job's queue. */
  name?: string;
}

export const scheduleOptionNames: OptionNames<ScheduleOptions> = {
  timezone: true,
  overlap: true,
  catchUp: true,
  jitter: true,
  paused: true,
  description: true,
  job: true,
};
export const jobScheduleNames: OptionNames<JobSchedule<unknown>> = {
  ...scheduleOptionNames,
  cron: true,
  payload: true,
  name: true,
};
