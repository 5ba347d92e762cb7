// Expresses the rules that involve several fields of a request as JSON Schema. The server implements these rules by
// hand, and conformance/openapi checks that the two agree.

import { namespacePattern } from "../../../packages/protocol/src/namespace-name.ts";
import { builtInRoles } from "../../../packages/transport/src/descriptors/access.ts";
import { durationOrEmpty } from "./formats.mjs";

const given = (name) => ({ properties: { [name]: { type: "string", minLength: 1 } }, required: [name] });
const implies = (condition, then) => ({ if: condition, then });
const when = (field, value, then) => implies({ properties: { [field]: { const: value } }, required: [field] }, then);
const whenGiven = (field, then) =>
  implies({ properties: { [field]: { not: { type: "null" } } }, required: [field] }, then);

/** Requires at least one of the fields to be set and to match its schema. */
const oneOf = (fields) => ({
  anyOf: Object.entries(fields).map(([name, schema]) => ({ properties: { [name]: schema }, required: [name] })),
});
const [someText, someTime, someNumber] = [
  { type: "string", minLength: 1 },
  { type: "string", format: "date-time" },
  { type: "integer" },
];
const every = (names, schema) => Object.fromEntries(names.split(" ").map((name) => [name, schema]));
const moments = ["created", "scheduled", "started", "completed", "expire", "waiting_since"]
  .flatMap((what) => [`${what}_after`, `${what}_before`])
  .join(" ");

/** These restrictions apply to a job inside a list of jobs or inside a schedule. */
const whole = { validate_only: { enum: [false, null] } };
const noItems = { type: ["array", "null"], maxItems: 0 };
const dependent = { depends_on: noItems };
const undelayed = { delay_ms: { enum: [0, "0", null] } };
const withoutRequestId = { request_id: { enum: ["", null] } };
const ofSchedule = {
  ...whole,
  ...dependent,
  ...undelayed,
  scheduled_at: { type: "null" },
  ...withoutRequestId,
};
const eachJob = (properties) => ({ properties: { jobs: { items: { properties } } } });

const noText = { enum: ["", null] };
const zero = { enum: [0, "0", null] };
const hasMode = (...modes) => ({ type: "object", properties: { mode: { enum: modes } }, required: ["mode"] });
const flowWithMode = (...modes) => ({
  type: "object",
  properties: { sequence: hasMode(...modes) },
  required: ["sequence"],
});
const whenMode = (modes, then) => implies({ properties: { flow: flowWithMode(...modes) }, required: ["flow"] }, then);
const mergingModes = ["replace", "collect"];
const neverMerged = { flow: { not: flowWithMode(...mergingModes) } };
/** A request that may be merged into another job cannot have the options that need a job of their own. */
const mergeable = {
  ...dependent,
  ...every("agent chain scheduled_at", { type: "null" }),
  ...every("batch_id unique_key callback_url creator expire_after", { enum: ["", null] }),
  expire_after_ms: zero,
};
const sequenceModes = [
  whenMode(mergingModes, { properties: mergeable }),
  whenMode(["collect"], { properties: { payload: { type: "array" } }, required: ["payload"] }),
];
const notPositive = { anyOf: [zero, { type: "integer", maximum: 0 }, { type: "string", pattern: "^-" }] };
const periodNeedsKey = { anyOf: [given("unique_key"), { properties: { unique_period: notPositive } }] };
const withoutRate = { properties: every("period_ms burst", zero) };

/** The filter of a bulk operation must have at least one of these conditions. */
const conditions = {
  ...every(
    "queue priority payload_contains payload_jq unique_key batch_id worker_id parent_id chain_id error_contains",
    someText,
  ),
  ...every("job_id_prefix error_group error_message queue_prefix group sequence limit_name waiting_step", someText),
  limit_key: { type: "string" },
  ...every(moments, someTime),
  ...every("attempt_min attempt_max", someNumber),
  ...every("state hold_kind waiting_for", { type: "array", minItems: 1 }),
  tags: { type: "object", minProperties: 1 },
  ...every("has_errors agent", { const: true }),
};
const states = "pending active held completed retrying dead cancelled scheduled waiting rolling_back parked";
/** A search accepts an unknown priority or state, but a bulk operation rejects it. */
const bulkFilter = {
  ...oneOf(conditions),
  properties: {
    priority: { enum: ["critical", "high", "normal", "low", ..."23456789"] },
    state: { items: { enum: states.split(" ") } },
  },
};
const noEmptyCondition = { properties: { filter: { properties: conditions } } };
const retryNamesStates = when("action", "retry", { properties: { filter: { required: ["state"] } } });
const jobsAreNamed = { properties: { job_ids: { type: "array", minItems: 1 } }, required: ["job_ids"] };
const filterLimits = { properties: { filter: { anyOf: [{ type: "null" }, bulkFilter] } } };

const someItems = { type: "array", minItems: 1 };
const ofFetch = [
  whenGiven("stop_grace_ms", given("worker_id")),
  oneOf({ queues: someItems, pattern: someText }),
  implies(given("pattern"), { properties: { queues: noItems } }),
];

const revises = { properties: { revise: { const: true } }, required: ["revise"] };

const resultOrError = implies(given("result_error"), { properties: { result: { type: "null" } } });
const hasArtifacts = { properties: { artifacts: { type: "array", minItems: 1 } }, required: ["artifacts"] };
/** An acknowledgement completes its job unless it has one of these statuses. `agent_status` overrides `ack_status`. */
const notUnfinished = { not: { enum: ["continue", "hold"] } };
const completes = {
  properties: { agent_status: notUnfinished },
  anyOf: [given("agent_status"), { properties: { ack_status: notUnfinished } }],
};

/** A child or an undo is always a new job that belongs only to its step. */
const ofChild = {
  ...whole,
  ...dependent,
  ...neverMerged,
  ...every("unique_key idempotency_key request_id chain_id batch_id parent_id", noText),
  ...every("chain chain_step chain_config", { type: "null" }),
};

const onlyForKinds = (kinds, unset) => ({
  anyOf: [{ properties: { kind: { enum: kinds } } }, { properties: unset }],
});
const [absent, notTrue] = [{ type: "null" }, { not: { const: true } }];
/** The kind of a step decides which of the other fields it can have, and which it needs. */
const stepKinds = [
  oneOf({ kind: someText }),
  onlyForKinds(["run"], { ...every("max_attempts reserve_usd", zero), undo: absent, irreversible: notTrue }),
  onlyForKinds(["wait", "question", "sleep"], { wait: absent }),
  onlyForKinds(["wait"], {
    wait: { properties: { ...every("signals children undo_steps keep_steps", noItems), skipped_step: noText } },
  }),
  onlyForKinds(["question"], { wait: { properties: { question: noText } } }),
  onlyForKinds(["call", "start"], { child: absent, ...every("detached attached", notTrue) }),
  when("attached", true, { properties: { detached: notTrue } }),
  onlyForKinds(["group"], { concurrency: zero }),
  when("kind", "question", oneOf({ wait: { type: "object", ...given("question") } })),
  implies(oneOf({ kind: { enum: ["call", "start"] } }), oneOf({ child: { type: "object" } })),
];
const waitsOnlyFor = (field, others) =>
  implies(oneOf({ [field]: someItems }), { properties: { ...every(others, noItems), skipped_step: noText } });

const unprefixed = { not: { pattern: String.raw`${namespacePattern.source.slice(0, -1)}::[\s\S]` } };

export const relations = {
  EnqueueRequest: [whenGiven("scheduled_at", { properties: undelayed }), periodNeedsKey, ...sequenceModes],
  JobOptions: [{ properties: neverMerged }],
  Sequence: [
    { anyOf: [hasMode("replace"), { properties: { max_delay_ms: zero } }] },
    { anyOf: [hasMode("collect"), { properties: { size: zero } }] },
    when("mode", "collect", { properties: { size: { type: "integer", minimum: 2 } }, required: ["size"] }),
  ],
  PutLimitRequest: [
    implies({ properties: { rate: zero } }, withoutRate),
    implies(
      { properties: { breaker: { enum: [false, null] } } },
      { properties: every("breaker_failures breaker_give_up_ms", zero) },
    ),
    oneOf(every("queues patterns", someItems)),
  ],
  FetchRequest: ofFetch,
  FetchBatchRequest: ofFetch,
  SetLimitKeyRequest: [when("rate", 0, withoutRate)],
  AckRequest: [resultOrError, implies(hasArtifacts, completes)],
  AckBatchItem: [resultOrError, implies(hasArtifacts, { properties: { agent_status: notUnfinished } })],
  FailRequest: [
    when("final", true, { properties: { retry_after_ms: { type: "null" } } }),
    when("cancel", true, {
      properties: { retry_after_ms: { type: "null" }, final: { not: { const: true } }, reason: { type: "null" } },
    }),
  ],
  ReleaseRequest: [
    when("cancel", true, { properties: undelayed }),
    when("unknown_history", true, { properties: { ...undelayed, ...every("cancel count_attempt", notTrue) } }),
  ],
  // The field has no format in its proto, because an age can be longer than the 366 days of other durations.
  PurgeJobsRequest: [{ properties: { older_than: durationOrEmpty } }],
  SetRetentionRequest: [oneOf(every("completed_ms dead_ms cancelled_ms max_bytes", { not: { type: "null" } }))],
  DeleteApiKeyRequest: [implies(given("by_name"), { properties: { key_hash: { pattern: "^[0-9a-f]{64}$" } } })],
  SetBudgetRequest: [
    { anyOf: [{ properties: { scope: { const: "global" } } }, given("target")] },
    when("scope", "tag", { properties: { target: { pattern: "^[^*]*[:=][^*]*$" } } }),
    when("remove_daily_usd", true, { properties: { daily_usd: { type: "null" } } }),
    when("remove_per_job_usd", true, { properties: { per_job_usd: { type: "null" } } }),
  ],
  SetWebhookRequest: [
    when("remove_secret", true, { properties: { secret: noText, generate_secret: { not: { const: true } } } }),
    when("all_queues", true, { properties: { queues: noItems } }),
  ],
  SetSsoSettingsRequest: [when("provider", "oidc", { allOf: [given("oidc_issuer_url"), given("oidc_client_id")] })],
  BulkRequest: [
    when("action", "move", given("move_to_queue")),
    when("action", "change_priority", given("priority")),
    when("unchanged", true, given("token")),
    implies(oneOf({ seen: { type: "array", minItems: 1 } }), jobsAreNamed),
    implies(
      { allOf: [oneOf({ if_state: { type: "array" } }), oneOf({ token: someText, filter: { type: "object" } })] },
      jobsAreNamed,
    ),
    when("force", true, { required: ["action"], properties: { action: { enum: ["cancel", "delete"] } } }),
    noEmptyCondition,
    implies(oneOf({ token: someText, filter: { type: "object" } }), {
      properties: { job_ids: { not: { const: [] } } },
    }),
    { anyOf: [jobsAreNamed, given("token"), { allOf: [filterLimits, retryNamesStates] }] },
  ],
  PreviewBulkRequest: [noEmptyCondition, retryNamesStates, { properties: { filter: bulkFilter } }],
  FindJobRequest: [
    oneOf({ idempotency_key: someText, unique_key: someText }),
    implies(given("unique_key"), given("queue")),
    implies(given("idempotency_key"), { properties: every("queue unique_key", noText) }),
  ],
  ChangeJobRequest: [
    { oneOf: ["job_id", "idempotency_key", "unique_key"].map(given) },
    implies(given("unique_key"), given("queue")),
    implies(given("queue"), given("unique_key")),
    oneOf({
      ...every("scheduled_at delay_ms", { not: { type: "null" } }),
      priority: { not: noText },
      payload: {},
    }),
    whenGiven("scheduled_at", { properties: { delay_ms: { type: "null" } } }),
  ],
  RetryJobRequest: [
    whenGiven("from_step", { properties: { as_new: { const: true } }, required: ["as_new"] }),
    when("as_new", true, { properties: { skip_undo: { not: { const: true } } } }),
  ],
  CancelJobRequest: [when("force", true, { properties: { undo_anyway: { not: { const: true } } } })],
  RejectJobRequest: [
    // Unlike other fields, a payload counts as given even if it is `null`.
    implies({ required: ["payload"] }, revises),
    whenGiven("checkpoint", revises),
    when("revise", true, oneOf({ payload: {}, checkpoint: { not: { type: "null" } }, note: someText })),
  ],
  EnqueueBatchRequest: [
    eachJob(whole),
    whenGiven("batch", eachJob({ batch_id: { enum: ["", null] }, ...neverMerged })),
  ],
  CommitRequest: [
    resultOrError,
    eachJob({ ...whole, ...dependent }),
    when("keep", true, { properties: { result: { type: "null" }, ...every("agent_status result_error", noText) } }),
  ],
  StepUpdate: [oneOf({ fence: { not: zero } }), implies(given("park"), { properties: { suspend: { type: "null" } } })],
  StepStart: [...stepKinds, { properties: { child: { properties: ofChild }, undo: { properties: ofChild } } }],
  // A result counts as given even if it is `null`.
  StepFinish: [
    oneOf({ run: { not: zero } }),
    implies(oneOf({ error: { type: "string" }, retry_after_ms: { not: absent } }), { not: { required: ["result"] } }),
    when("discard", true, { properties: { error: { type: "string" }, retry_after_ms: absent }, required: ["error"] }),
  ],
  StepWait: [
    whenGiven("deadline", { properties: { timeout_ms: { type: "null" } } }),
    waitsOnlyFor("undo_steps", "signals children keep_steps"),
    waitsOnlyFor("keep_steps", "signals children"),
  ],
  PutScheduleRequest: [{ properties: { job: { properties: ofSchedule } } }],
  DeclareSchedulesRequest: [
    oneOf({ schedules: { type: "array", minItems: 1 }, allow_empty: { const: true } }),
    { properties: { schedules: { items: { properties: { ...whole, ...withoutRequestId, name: unprefixed } } } } },
    { properties: { schedules: { items: { properties: { expected_version: noText } } } } },
  ],
};

/** Reports whether a message needs at least one of several fields, so that it cannot be empty. */
export const needsSomeField = (name) =>
  (relations[name] ?? []).some(({ anyOf }) => anyOf?.every(({ required }) => required !== undefined));

const notForCallbacks = { not: { pattern: "^corvo-callbacks" } };
/** These keywords exclude the values that a field cannot have although its options allow them. */
export const restrictions = {
  "DeleteNamespaceRequest.name": { not: { enum: ["default"] } },
  "SetRoleRequest.name": { not: { enum: builtInRoles } },
  "DeleteRoleRequest.name": { not: { enum: builtInRoles } },
  "DeclareSchedulesRequest.name": unprefixed,
  "SetWebhookRequest.id": notForCallbacks,
  "TestWebhookRequest.id": notForCallbacks,
  "ListEventsRequest.queues": { items: { type: "string", pattern: "^[^*]*$" } },
};
