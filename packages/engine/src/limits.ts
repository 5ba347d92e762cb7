/**
 * Limits of the engine, in addition to the public ones in `limits` of protocol. Those that affect results are part of
 * the engine level.
 */

/**
 * Maximum number of timers per tick. The next tick follows at once with the others. Keeps a tick below about a
 * millisecond.
 */
export const tickJobsMax = 1000;

/**
 * A fetch leases no more jobs once those that it has leased hold this much text. 10,000 jobs could have 5 GB, and
 * all of it would be written in one turn.
 */
export const fetchBytesMax = 4 * 1024 * 1024;

/**
 * A command of a key with a queue scope joins no more existing chains once those that it has joined have this many steps.
 * Each step is compared with the scope, which takes up to 4 µs.
 */
export const joinedStepsMax = 30_000;

/**
 * A command reads no more tags for budgets and approval policies after this much work. A byte of a job's tags counts 1.
 * It suffices for the 2,000 acks in a frame of an SDK, each with the largest tags, for both of them.
 */
export const tagWorkMax = 64 * 1024 * 1024;
/** Work for a tag that is decoded, and for each use of a budget of a tag. */
export const tagWorkOfStep = 512;

/**
 * A command takes no further job once it has written this much, to memory and the archive. An ack of 40 bytes copies a job
 * of up to some MB, and a request can have 10,000. The next command goes on with the others.
 */
export const writtenBytesMax = 16 * 1024 * 1024;

/**
 * After this much work, an entry leaves out the commands that may wait. Each command has limits, but an entry can have
 * thousands, and it is applied in one step. Bytes that are written or leased count 1, and so does `tagWorkMax`.
 */
export const entryWorkMax = 32 * 1024 * 1024;
/** Work for a change of a job, which takes about 1 µs. */
export const entryWorkOfEvent = 128;

/** Maximum number of rows of cleared and destroyed queues that one entry frees. */
export const sweepJobsMax = 1000;

/** Maximum number of expired unique locks and remembered requests that one entry removes. */
export const forgetMax = 256;

/** Maximum size of stored failures per job, in addition to `limits.failuresKeptMax`. The newest is always kept. */
export const failureBytesKeptMax = 1024 * 1024;

/** Maximum size of live text that one entry moves out of sparse segments. */
export const compactBytesMax = 32 * 1024;

/** Number of recent state hashes that are kept for comparison with the leader. */
export const hashesKept = 1024;

/** Maximum number of rows in the audit log. The oldest of the caller with the most are removed. */
export const auditRowsMax = 10_000;
/** Per namespace except `default`. All these together have the same maximum as `default`. */
export const auditRowsOfNamespaceMax = 1000;

/** Maximum size of the data of one event. Longer data is omitted. */
export const eventDataBytesMax = 4096;

/** Maximum number of recent events in a snapshot. 60 bytes each, so 2 MiB. */
export const snapshotEventsMax = 32_768;

/** Maximum number of rows in the usage ledger with their own names: see `hasRoomFor`. Further usage is counted without names. */
export const usageRowsMax = 200_000;

/** Maximum number of error groups, shared between namespaces as `hasRoomFor` describes. The oldest are removed. */
export const errorGroupsMax = 10_000;

/** Maximum number and size of stored iteration records per job. The newest is always kept. */
export const iterationsKeptMax = 1000;
export const iterationBytesMax = 4 * 1024 * 1024;

/** Maximum number of jobs that one command holds or releases for a budget, or postpones to isolate them. */
export const budgetJobsMax = 1000;

/** Limits of the delay of a postponed job (see `crash-isolation.ts`). Jitter adds up to the same amount again. */
export const postponeMsMin = 500;
export const postponeMsMax = 30_000;

/** For the whole server, and for all namespaces except `default` together. */
export const budgetsMax = 10_000;
/** Per namespace. */
export const budgetsOfNamespaceMax = 1000;
/** Per namespace. */
export const policiesMax = 1000;
/** For all namespaces except `default` together, because each ack of an agent job checks all of them. */
export const policiesTotalMax = 10_000;

/** Maximum length of notes: why a job is held or sent back. Longer ones are truncated. */
export const noteBytesMax = 4096;
/** Maximum number of pending events per webhook, if its namespace has room for data. Others are dropped, and a `gap` reports them. */
export const webhookPendingMax = 10_000;
/**
 * The same for all webhooks of a namespace, in equal parts. Each event becomes a delivery for each webhook, so 100 of
 * them would make a million deliveries of one request with 10,000 jobs. Callbacks of jobs have the same limit.
 */
export const webhookPendingOfNamespaceMax = 50_000;

/** Small documents that parts of the server keep: per namespace, and for all namespaces except `default` together. */
export const documentsMax = 10_000;
export const documentsTotalMax = 100_000;
/** The same for their memory. The leader keeps all subscriptions decoded, which takes several times as much. */
export const documentBytesMax = 8 * 1024 * 1024;
export const documentBytesTotalMax = 32 * 1024 * 1024;

/** Maximum number of dead letters per webhook. The oldest are removed. */
export const webhookDeadMax = 1000;
