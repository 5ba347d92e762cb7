import type { MessageInitShape } from "@bufbuild/protobuf";
import { type Timestamp, timestampDate } from "@bufbuild/protobuf/wkt";
import type { Client, CallOptions as WireOptions } from "@connectrpc/connect";
import {
  CatchUpPolicy,
  type DeclareSchedulesRequestSchema,
  OverlapPolicy,
  type Schedule,
  ScheduleService,
} from "@corvo/gen/corvo/v1/schedule_pb.js";
import type { CallOptions, ChangeOptions, ClientOptions } from "./client-options.js";
import {
  type AnyJob,
  type EnqueueOptions,
  enqueueOptionNames,
  type JobDefinition,
  scheduleOptionNames,
} from "./job.js";
import { lazyClient } from "./lazy.js";
import { checkedChoice, checkOptions } from "./option-names.js";
import { changeOptionNames, checkedRequest } from "./requests.js";

/** How a schedule runs. */
export interface ScheduleOptions {
  /** Time zone of the expression, for example `Europe/Madrid`. Default UTC. */
  timezone?: string;
  /** At a slot while the job of the one before has not ended. Default `skip`. */
  overlap?: "skip" | "allow" | "buffer_one" | "cancel_previous";
  /** For slots that passed while no server ran. Default `last`: one job for all of them. */
  catchUp?: "last" | "none" | "all";
  /** Each slot is put off by a part of this, for example `30s`, at most an hour. Default: none. */
  jitter?: string;
  /** True pauses it, false resumes it. Default: an existing schedule stays as it is, a new one is not paused. */
  paused?: boolean;
  description?: string;
  /** Of each job. A time and a request id have no place here. */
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

export interface ScheduleInfo {
  /** The set that declares the schedule in code. Empty if it was created by hand. */
  set: string;
  name: string;
  id: string;
  cron: string;
  timezone: string;
  queue: string;
  /** JSON text. */
  payloadJson: string;
  overlap: NonNullable<ScheduleOptions["overlap"]>;
  catchUp: NonNullable<ScheduleOptions["catchUp"]>;
  jitter: string;
  paused: boolean;
  description: string;
  createdAt: Date | undefined;
  updatedAt: Date | undefined;
  /** Undefined: paused, or there is none. */
  nextRunAt: Date | undefined;
  lastSlotAt: Date | undefined;
  /** Empty: none yet. */
  lastJobId: string;
  runs: number;
  skipped: number;
  missed: number;
  bufferedSlotAt: Date | undefined;
}

/** What a part of the client does its calls with. */
export interface Caller {
  change<T>(options: ChangeOptions, call: (options: WireOptions, requestId: string) => Promise<T>): Promise<T>;
  repeat<T>(options: CallOptions, call: (options: WireOptions) => Promise<T>): Promise<T>;
}

/** Jobs at times: `client.schedules`. Each slot adds exactly one job. */
export class Schedules {
  private readonly rpc: Client<typeof ScheduleService>;
  constructor(
    options: ClientOptions,
    private readonly calls: Caller,
  ) {
    this.rpc = lazyClient(ScheduleService, options.transport);
  }

  /** Adds a schedule, or gives the one of this name another content. `cron`: five or six fields, `@daily` and the like, or `@every 5m`. */
  async put<Payload>(
    name: string,
    cron: string,
    job: JobDefinition<Payload, unknown, unknown> | string,
    payload: NoInfer<Payload>,
    options: ScheduleOptions & ChangeOptions = {},
  ): Promise<{ id: string; replaced: boolean }> {
    checkOptions("a schedule", options, { ...scheduleOptionNames, ...changeOptionNames });
    const request = await scheduleRequest(name, cron, job, payload, options);
    const { id, replaced } = await this.calls.change(options, (o, requestId) =>
      this.rpc.putSchedule({ ...request, requestId }, o),
    );
    return { id, replaced };
  }

  /** @internal Repeating a declaration is harmless, so it has no request ID. */
  declare(
    request: MessageInitShape<typeof DeclareSchedulesRequestSchema>,
    options: CallOptions,
  ): Promise<{ repeatAfterMs: number }> {
    return this.calls.repeat(options, (o) => this.rpc.declareSchedules(request, o));
  }

  /** Rejects with reason `NOT_FOUND` when there is none. */
  async get(name: string, options: CallOptions = {}): Promise<ScheduleInfo> {
    const { schedule } = await this.calls.repeat(options, (o) => this.rpc.getSchedule({ name }, o));
    return scheduleInfo(schedule!);
  }

  /** All of them, in the order in which they were made, page by page as they are asked for. `pageSize`: 1 to 1,000, default 100. */
  async *list(options: CallOptions & { pageSize?: number } = {}): AsyncGenerator<ScheduleInfo, void, undefined> {
    for (let pageToken = ""; ; ) {
      const page = await this.calls.repeat(options, (o) =>
        this.rpc.listSchedules({ limit: options.pageSize ?? 100, pageToken }, o),
      );
      for (const schedule of page.schedules) yield scheduleInfo(schedule);
      pageToken = page.nextPageToken;
      if (pageToken === "") return;
    }
  }

  /** Its jobs stay. */
  async delete(name: string, options: ChangeOptions = {}): Promise<void> {
    await this.calls.change(options, (o, requestId) => this.rpc.deleteSchedule({ name, requestId }, o));
  }
  /** Slots pass without a job. */
  async pause(name: string, options: ChangeOptions = {}): Promise<void> {
    await this.calls.change(options, (o, requestId) => this.rpc.pauseSchedule({ name, requestId }, o));
  }
  /** Goes on with the next slot. */
  async resume(name: string, options: ChangeOptions = {}): Promise<void> {
    await this.calls.change(options, (o, requestId) => this.rpc.resumeSchedule({ name, requestId }, o));
  }
  /** Adds a job now, whatever pause and overlap policy say; the slots stay as they are. */
  async run(name: string, options: ChangeOptions = {}): Promise<{ jobId: string; duplicate: boolean }> {
    const { jobId, duplicate } = await this.calls.change(options, (o, requestId) =>
      this.rpc.runSchedule({ name, requestId }, o),
    );
    return { jobId, duplicate };
  }

  /** The next slots of a schedule, or of an expression that is being tried out. `count`: 1 to 100, default 5. `timezone`: default UTC. */
  async next(
    of: { name: string } | { cron: string; timezone?: string },
    options: CallOptions & { count?: number } = {},
  ): Promise<Date[]> {
    const answer = await this.calls.repeat(options, (o) => this.rpc.nextRuns({ ...of, count: options.count ?? 5 }, o));
    return answer.runs.map(timestampDate);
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
  return {
    name,
    cron,
    timezone,
    // A kind of job can have a delay, but the schedule says when its jobs run.
    job: { ...request, scheduledAt: undefined, delayMs: 0n },
    overlap: overlapNumbers[checkedChoice("overlap", options.overlap ?? "skip", Object.keys(overlapNumbers))],
    catchUp: catchUpNumbers[checkedChoice("catchUp", options.catchUp ?? "last", Object.keys(catchUpNumbers))],
    jitter,
    paused,
    description,
  };
}

const overlapNumbers = {
  skip: OverlapPolicy.SKIP,
  allow: OverlapPolicy.ALLOW,
  buffer_one: OverlapPolicy.BUFFER_ONE,
  cancel_previous: OverlapPolicy.CANCEL_PREVIOUS,
} as const;
const catchUpNumbers = { last: CatchUpPolicy.LAST, none: CatchUpPolicy.NONE, all: CatchUpPolicy.ALL } as const;

function nameOf<Name extends string>(numbers: Readonly<Record<Name, number>>, number: number): Name {
  const names = Object.keys(numbers) as Name[];
  return names.find((name) => numbers[name] === number) ?? names[0];
}

const date = (at: Timestamp | undefined): Date | undefined => at && timestampDate(at);

function scheduleInfo(s: Schedule): ScheduleInfo {
  return {
    name: s.name,
    set: s.set,
    id: s.id,
    cron: s.cron,
    timezone: s.timezone,
    queue: s.job?.queue ?? "",
    payloadJson: s.job?.payloadJson || "{}",
    overlap: nameOf(overlapNumbers, s.overlap),
    catchUp: nameOf(catchUpNumbers, s.catchUp),
    jitter: s.jitter,
    paused: s.paused,
    description: s.description,
    createdAt: date(s.createdAt),
    updatedAt: date(s.updatedAt),
    nextRunAt: date(s.nextRunAt),
    lastSlotAt: date(s.lastSlotAt),
    lastJobId: s.lastJobId,
    runs: s.runs,
    skipped: s.skipped,
    missed: s.missed,
    bufferedSlotAt: date(s.bufferedSlotAt),
  };
}
