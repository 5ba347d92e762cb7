/**
 * All limits of the public API and of the log, with their unit in the name. The assertions at the end check that they
 * fit together.
 */
export const limits = {
  payloadBytesMax: 256 * 1024,
  checkpointBytesMax: 256 * 1024,
  /** Of one result. */
  artifactsMax: 100,
  /** Of their names and URLs together. */
  artifactsBytesMax: 256 * 1024,
  resultBytesMax: 256 * 1024,
  progressBytesMax: 64 * 1024,
  tagsBytesMax: 16 * 1024,
  /** In `tags_json` of an approval policy. Each iteration of an agent can meet those of all policies. */
  policyTagsMax: 10,
  queueNameBytesMax: 255,
  namespaceBytesMax: 63,
  uniqueKeyBytesMax: 255,
  requestIdBytesMax: 128,
  requestIdKeepMs: 3_600_000,
  requestIdsMax: 1_000_000,
  /** Total size of remembered request IDs and responses; the oldest are removed first. 256 MiB. */
  requestIdBytesKept: 268_435_456,
  workerIdBytesMax: 255,
  hostnameBytesMax: 255,
  /** Limits of the fields in WorkerFacts. */
  sdkBytesMax: 64,
  slotsMax: 1_000_000,
  factsQueuesBytesMax: 4096,
  capabilitiesMax: 8,
  parentIdBytesMax: 64,
  /** IDs of batches and chains, and of jobs on which others depend. */
  entityIdBytesMax: 64,
  chainStepsMax: 1_000,
  chainBytesMax: 256 * 1024,
  dependsOnMax: 1_000,
  /** Of all jobs of one request or frame. Each takes 3 µs, or up to 17 µs if it has finished, in which no other call is served. */
  dependsOnOfRequestMax: 20_000,
  /** Maximum number of jobs that depend on one job, because all of them are released in one step. */
  dependentsMax: 100_000,
  backoffNameBytesMax: 64,
  durationBytesMax: 64,
  errorBytesMax: 64 * 1024,
  jsonDepthMax: 128,
  itemsMax: 10_000,
  /** Maximum number of values in one message: ten thousand items of fifty fields. */
  valuesMax: 500_000,
  restItemsMax: 512,
  bulkGetIdsMax: 1_000,
  fetchQueuesMax: 100,
  /** Of all server-wide policies and webhooks, if there are several shards, because one command copies them. */
  serverSettingsBytesMax: 8 * 1024 * 1024,
  leaseMsMax: 86_400_000,
  leaseMsDefault: 60_000,
  longPollMsMax: 60_000,
  longPollMsDefault: 30_000,
  attemptsMax: 1_000_000,
  /** For a job without `max_retries`, which counts all attempts. */
  attemptsDefault: 3,
  delayMsMax: 366 * 86_400_000,
  failuresKeptMax: 100,
  messageBytesMax: 16 * 1024 * 1024,
  /** An entry is finished when it exceeds this size. One turn can create several entries. */
  entryBytesMax: 32 * 1024 * 1024,
  queuesMax: 100_000,
  workersMax: 100_000,
  /**
   * Maximum number per namespace, and for all namespaces except `default` together, because each event is compared with
   * all webhooks.
   */
  webhooksMax: 100,
  webhooksTotalMax: 1000,
  /** Members of a cluster. A follower costs the leader about 45 µs of CPU for each entry. */
  membersMax: 16,
  /** Members that vote. */
  votersMax: 7,
  webhookIdBytesMax: 64,
  webhookUrlBytesMax: 2048,
  webhookEventsMax: 64,
  webhookQueuesMax: 100,
  webhookSecretBytesMax: 256,
  webhookAttemptsMax: 100,
  redeliverEventsMax: 1000,
  /** Maximum number of open batches per namespace. */
  openBatchesMax: 10_000,
  schedulesMax: 2_000_000,
  cronBytesMax: 255,
  schedulesInSetMax: 200,
  /** How often a running worker declares its set of schedules. */
  scheduleSetRepeatMs: 15_000,
  timezoneBytesMax: 64,
  jitterMsMax: 3_600_000,
  descriptionBytesMax: 1024,
} as const;

if (limits.messageBytesMax * 2 > limits.entryBytesMax)
  throw new Error("the largest message must fit one log entry twice");
