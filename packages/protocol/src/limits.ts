// Collects the limits in one object. The server and the engine import them from here and never repeat a number.
import * as rules from "@corvo/gen/corvo/field-rules.js";

/**
 * The limits of the public API and of the log. Each name includes its unit. The reference page on limits is generated
 * from the comments below, so write them for users. The limit of a single field is set by its option in the proto.
 */
export const limits = {
  /** The maximum size of a payload, a result, a checkpoint, a step's result or a signal. You can change this limit with `--max-payload-size`. */
  payloadBytesMax: 4_000_000,
  /** The maximum size of the progress that a worker reports for a job. */
  progressBytesMax: rules.HeartbeatJobUpdateRules.progressJson.maxBytes,
  /** The maximum size of a job's tags, measured as JSON. */
  tagsBytesMax: rules.EnqueueRequestRules.tagsJson.maxBytes,
  /** The maximum number of artifacts that a job can have. */
  artifactsMax: rules.AckRequestRules.artifacts.maxItems,
  /** The maximum total size of the names and URLs of a job's artifacts. */
  artifactsBytesMax: rules.AckRequestRules.artifacts.maxBytes,
  /** The maximum size of an error message or a stack trace. Longer text is truncated. */
  errorBytesMax: rules.FailRequestRules.error.truncateBytes,
  /** How many errors Corvo keeps for each job. Older errors are discarded. */
  failuresKeptMax: 100,
  /** How many levels deep JSON values can be nested. */
  jsonDepthMax: 128,
  /** The maximum length of a job's unique key. */
  uniqueKeyBytesMax: rules.EnqueueRequestRules.uniqueKey.maxLength,
  /** How many attempts a job gets if you do not set `max_retries`. */
  attemptsDefault: 3,
  /** How long finished jobs are kept if neither the server nor the queue sets a retention. */
  retentionMsDefault: 168 * 3_600_000,
  /** The maximum number of attempts that a job can have. */
  attemptsMax: rules.EnqueueRequestRules.maxRetries.max,
  /** The longest delay, retry backoff or expiry period that a job can have. */
  delayMsMax: rules.EnqueueRequestRules.delayMs.max,
  /** The longest delay between two attempts, unless a job sets its own. */
  retryMaxDelayMsDefault: 600_000,
  /** The maximum length of a duration that is written as text, such as `1h30m`. */
  durationBytesMax: 64,
  /** The maximum length of a queue name. */
  queueNameBytesMax: rules.EnqueueRequestRules.queue.maxLength,
  /**
   * The maximum number of queues in the namespace `default`. All other namespaces of a shard together can have as many again.
   */
  queuesMax: 100_000,
  /** The maximum length of a namespace name. */
  namespaceBytesMax: 63,
  /** How long a lease lasts if the worker does not ask for a different duration. */
  leaseMsDefault: 60_000,
  /** The longest lease that a worker can ask for. Heartbeats can extend a lease any number of times. */
  leaseMsMax: rules.FetchRequestRules.leaseDuration.max * 1000,
  /** How long a lease lasts after a request to stop, unless its fetch has said otherwise. */
  stopGraceMsDefault: 30_000,
  /** How long a fetch waits for a job by default. */
  longPollMsDefault: 30_000,
  /** The longest time that a fetch can wait for a job. */
  longPollMsMax: 60_000,
  /** The maximum number of queues that one request can fetch from. */
  fetchQueuesMax: rules.FetchRequestRules.queues.maxItems,
  /** The most queues and patterns that a worker's queue set can list. */
  queueSetSelectorsMax: 10_000,
  /** The most patterns in a worker's queue set. */
  queueSetPatternsMax: 100,
  /** The largest size of a worker's queue set. */
  queueSetBytesMax: 1024 * 1024,
  /** The maximum length of a worker ID. */
  workerIdBytesMax: rules.FetchRequestRules.workerId.maxLength,
  /** The maximum length of a worker's host name. */
  hostnameBytesMax: rules.FetchRequestRules.hostname.maxLength,
  /** How many workers the server remembers. Beyond this number, it forgets the workers that have been idle longest. */
  workersMax: 100_000,
  /** The maximum size of one request or one message on a stream. */
  messageBytesMax: 16 * 1024 * 1024,
  /** The maximum size of an Amazon SQS message's body and attributes together. */
  sqsMessageBytesMax: 1024 * 1024,
  /** The maximum number of attributes of an Amazon SQS message. */
  sqsAttributesMax: 10,
  /** The maximum number of jobs that one request can enqueue, fetch or acknowledge. */
  itemsMax: rules.EnqueueBatchRequestRules.jobs.maxItems,
  /** The maximum number of jobs that one REST request can fetch or acknowledge. */
  restItemsMax: rules.AckBatchRequestRules.items.restMaxItems,
  /** The maximum number of jobs that you can look up by ID in one request. */
  bulkGetIdsMax: rules.BulkGetJobsRequestRules.jobIds.maxItems,
  /** The maximum number of values in one request, counting every field and list entry. */
  valuesMax: 500_000,
  /** The maximum length of a request ID. */
  requestIdBytesMax: rules.EnqueueRequestRules.requestId.maxLength,
  /** How long the server remembers a request ID, and therefore how long a request is safe to retry. */
  requestIdKeepMs: 3_600_000,
  /** The maximum number of request IDs that the server remembers. Beyond this number, it forgets the oldest IDs. */
  requestIdsMax: 1_000_000,
  /**
   * The maximum memory for remembered request IDs and their responses. Beyond it, the server forgets the oldest IDs.
   */
  requestIdBytesKept: 268_435_456,
  /** The maximum number of batches in a namespace that have not been sealed yet. */
  openBatchesMax: 10_000,
  /** The maximum number of steps in a chain. */
  chainStepsMax: rules.ChainRules.steps.maxItems,
  /** The maximum size of a chain, including the payloads of its steps. */
  chainBytesMax: rules.EnqueueRequestRules.chainConfigJson.maxBytes,
  /** The maximum length of a batch ID or a chain ID. */
  entityIdBytesMax: rules.EnqueueRequestRules.batchId.maxLength,
  /** The maximum number of jobs that one job can depend on. */
  dependsOnMax: rules.EnqueueRequestRules.dependsOn.maxItems,
  /** The maximum total number of dependencies of all jobs in one request. */
  dependsOnOfRequestMax: 20_000,
  /** The maximum number of jobs that can depend on the same job. */
  dependentsMax: 100_000,

  /** The maximum number of durable steps that a job can record. */
  stepsMax: rules.StepUpdateRules.start.maxItems,
  /** The maximum number of signals that a job keeps until it waits for them. One name can use at most half of what the other names leave free. */
  unreadSignalsMax: 2000,
  /** The maximum total size of a job's unread signals, which names share in the same way. */
  unreadSignalsBytesMax: 64 * 1024 * 1024,
  /** A job token cannot send a signal while its job has this many unread signals of that name. */
  tokenSignalsOfNameMax: 20,
  /** A job token cannot send a signal while its job has this many unread signals in total. */
  tokenSignalsMax: 1600,
  /** The maximum total size of a job's steps, including their results and the signals that they have received. */
  stepsBytesMax: 64 * 1024 * 1024,
  /** How much of that may be in the server's memory. This part has the steps' names, errors and undos, but no large results. */
  stepsMemoryBytesMax: 16 * 1024 * 1024,
  /** The longest time that one step can sleep or wait. */
  stepWaitMsMax: rules.StepWaitRules.timeoutMs.max,
  /**
   * The maximum number of schedules in the namespace `default`. All other namespaces of a shard together can have as many again.
   */
  schedulesMax: 2_000_000,
  /** The maximum number of schedules in one schedule set. */
  schedulesInSetMax: rules.DeclareSchedulesRequestRules.schedules.maxItems,
  /** How often a running worker declares its schedule set to the server. */
  scheduleSetRepeatMs: 15_000,
  /** The maximum length of a cron expression. */
  cronBytesMax: rules.PutScheduleRequestRules.cron.maxLength,
  /** The maximum length of a time zone name. */
  timezoneBytesMax: rules.PutScheduleRequestRules.timezone.maxLength,
  /** The longest jitter that a schedule can add to its runs. */
  jitterMsMax: 3_600_000,
  /** The maximum number of tag conditions in an approval policy. */
  policyTagsMax: 10,
  /** How much output Corvo keeps for each job. Older entries are discarded. */
  outputBytesMax: 1024 * 1024,
  /** The maximum total size of an output entry's text and data. */
  outputEntryBytesMax: 64 * 1024,
  /** The maximum number of webhooks in a namespace. */
  webhooksMax: 100,
  /** The maximum total number of webhooks in all namespaces other than `default`. */
  webhooksTotalMax: 1000,
  /** The maximum length of a webhook URL or a callback URL. */
  webhookUrlBytesMax: rules.SetWebhookRequestRules.url.maxLength,
  /** The maximum number of delivery attempts that you can configure for a webhook. */
  webhookAttemptsMax: rules.SetWebhookRequestRules.retryLimit.max,
  /** The maximum number of nodes in a cluster. */
  membersMax: 16,
  /**
   * The maximum number of nodes that vote in leader elections. Additional nodes keep a copy of the data but do not
   * vote.
   */
  votersMax: 7,
  /** The maximum total size of all server-wide webhooks and approval policies on a server with several shards. */
  serverSettingsBytesMax: 8 * 1024 * 1024,
  /** The size at which the server starts a new entry in its replicated log. This limit does not affect clients. */
  entryBytesMax: 32 * 1024 * 1024,
} as const;

if (limits.messageBytesMax * 2 > limits.entryBytesMax)
  throw new Error("the largest message must fit one log entry twice");

/** Returns the page size that a request asks for, or `fallback` if the request's value is not from 1 to `max`. */
export function pageSize(limit: number, fallback: number, max = 1000): number {
  return limit >= 1 && limit <= max ? limit : fallback;
}
