// Says which values make up each kind of setting, such as a budget or a schedule. The audit log records these values
// before and after a change, and a setting's version is their hash. Only what is listed here can reach the audit log.

import { hash } from "node:crypto";
import { type DescMessage, isFieldSet, type Message, type MessageShape, ScalarType } from "@bufbuild/protobuf";
import { type Permission, RoleSchema } from "@corvo/gen/corvo/v1/auth_pb.js";
import { BudgetSchema } from "@corvo/gen/corvo/v1/budget_pb.js";
import { LimitKeySchema, LimitSchema } from "@corvo/gen/corvo/v1/limit_pb.js";
import { QueueSchema } from "@corvo/gen/corvo/v1/queue_pb.js";
import { CatchUpPolicy, OverlapPolicy, ScheduleSchema } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { GroupSchema } from "@corvo/gen/corvo/v1/scheduling_pb.js";
import { WebhookSchema } from "@corvo/gen/corvo/v1/webhook_pb.js";
import { type EnqueueRequest, EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";

/** A value whose changes are noticed, although the audit log gets only `shown`. */
interface Hidden {
  readonly actual: string;
  readonly shown: string;
}

type Value = string | number | bigint | boolean | Hidden | undefined;

/** A setting's values, by their names in the API. An empty text means the same as undefined. */
export type Values = Readonly<Record<string, Value>>;

export const hidden = (actual: string): Value => actual && { actual, shown: "(hidden)" };

export const actualText = (value: Value): string => (typeof value === "object" ? value.actual : String(value ?? ""));

export const shownText = (value: Value): string => (typeof value === "object" ? value.shown : String(value ?? ""));

type ValuesOf = (message: Message) => Values;

function kind<Schema extends DescMessage>(schema: Schema, values: (message: MessageShape<Schema>) => Values) {
  return [schema.typeName as string, values as ValuesOf] as const;
}

/** A pause is not among these values, because an edit keeps it and therefore does not conflict with it. */
const kinds = new Map([
  kind(RoleSchema, ({ permissions, hideData }) => ({
    ...permissionValues(permissions),
    hide_data: hideData || undefined,
  })),
  kind(BudgetSchema, (budget) => ({
    daily_usd: budget.dailyUsd,
    per_job_usd: budget.perJobUsd,
    on_exceed: budget.onExceed,
  })),
  kind(LimitSchema, (limit) => ({
    queues: limit.queues.join(", "),
    patterns: limit.patterns.join(", "),
    concurrency: limit.concurrency || undefined,
    rate: limit.rate || undefined,
    period_ms: limit.rate > 0 ? limit.periodMs : undefined,
    burst: limit.burstIsSet ? limit.burst : undefined,
    breaker: limit.breaker || undefined,
    breaker_failures: limit.breakerFailures || undefined,
    breaker_give_up_ms: limit.breakerGiveUpMs || undefined,
  })),
  kind(LimitKeySchema, ({ own }) => ({
    concurrency: own?.concurrency,
    rate: own?.rate,
    period_ms: own?.periodMs || undefined,
    burst: own?.burst || undefined,
  })),
  kind(ScheduleSchema, (schedule) => ({
    cron: schedule.cron,
    timezone: schedule.timezone,
    ...(schedule.job && jobValues(schedule.job)),
    overlap: OverlapPolicy[schedule.overlap]?.toLowerCase(),
    catch_up: CatchUpPolicy[schedule.catchUp]?.toLowerCase(),
    jitter: schedule.jitter,
    description: schedule.description,
  })),
  kind(WebhookSchema, (webhook) => ({
    url: withoutCredentials(webhook.url),
    events: webhook.events.join(", "),
    queues: webhook.queues.join(", "),
    enabled: webhook.enabled,
    retry_limit: webhook.retryLimit,
  })),
  kind(QueueSchema, (queue) => ({
    max_concurrency: queue.maxConcurrency || undefined,
    rate_limit: queue.rateLimit || undefined,
    rate_window_ms: queue.rateWindowMs || undefined,
    max_depth: queue.maxDepth || undefined,
    max_group_depth: queue.maxGroupDepth || undefined,
    ageing_ms: queue.ageingMs || undefined,
    "retention.completed_ms": queue.retention?.completedMs,
    "retention.dead_ms": queue.retention?.deadMs,
    "retention.cancelled_ms": queue.retention?.cancelledMs,
    "retention.max_bytes": queue.retention?.maxBytes || undefined,
    text_index: queue.textIndex,
  })),
  kind(GroupSchema, ({ weight }) => ({ weight })),
]);

export const hasVersion = ({ typeName }: DescMessage): boolean => kinds.has(typeName);

/** Returns the values of a message for which `hasVersion` is true. */
export const valuesOf = (message: Message): Values => kinds.get(message.$typeName)!(message);

/**
 * Returns a setting's version. If that also depends on something that the message lacks, such as a secret, the code that
 * builds the message passes it as `unlisted`, and stores the result in the message.
 */
export function versionOf(message: Message & { version?: string }, unlisted = ""): string {
  if (message.version) return message.version;
  const values = Object.entries(valuesOf(message)).map(([name, value]) => [name, actualText(value)]);
  return hash("sha256", JSON.stringify(values) + unlisted).slice(0, 16);
}

/** Each resource is a value of its own, so that a change to a large role shows only what has changed. */
function permissionValues(permissions: readonly Permission[]): Values {
  const byResource = Map.groupBy(permissions, ({ resource }) => `permissions.${resource}`);
  const actionsIn = (some: Permission[]): string[] => [...new Set(some.flatMap(({ actions }) => actions))].sort();
  return Object.fromEntries(Array.from(byResource, ([name, some]) => [name, actionsIn(some).join(", ")]));
}

/** Any other text of a job, such as its payload, tags or callback URL, can contain secrets or a customer's data. */
const plainJobTexts = ["queue", "priority", "retry_backoff", "retry_base_delay", "retry_max_delay", "expire_after"];

function jobValues(job: EnqueueRequest): Values {
  const values: Record<string, Value> = {};
  for (const field of EnqueueRequestSchema.fields.filter((one) => isFieldSet(job, one))) {
    const value: unknown = job[field.localName as keyof EnqueueRequest];
    const isNumber = field.fieldKind === "scalar" && field.scalar !== ScalarType.STRING;
    const isPlain = isNumber || plainJobTexts.includes(field.name);
    values[`job.${field.name.replace(/_json$/, "")}`] = isPlain ? String(value) : hidden(jsonOf(value));
  }
  return values;
}

const jsonOf = (value: unknown): string =>
  JSON.stringify(value, (_name, member) => (typeof member === "bigint" ? String(member) : member));

/** Shows only a URL's scheme and host, because services such as Slack put their credentials into the path. */
function withoutCredentials(url: string): Value {
  const origin = URL.parse(url)?.origin;
  if (origin === undefined) return hidden(url);
  return url === origin || url === `${origin}/` ? url : { actual: url, shown: `${origin}/(hidden)` };
}
