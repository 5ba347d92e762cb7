// Limits on the work of one command or log entry, in addition to the public `limits` of @corvo/protocol. Limits that
// belong to one feature are in that feature. Changing a limit that affects results requires a new engine level.

/** A payload, checkpoint, result or backtrace of at least this size is stored in the archive instead of in memory. */
export const valueBytesMin = 1024;

/** A tick handles at most this many timers. If more are due, the next tick follows immediately. */
export const tickJobsMax = 1000;

/**
 * A fetch stops leasing once the leased jobs contain this many bytes. Without the limit, a fetch of 10,000 jobs could
 * have to write a response of 5 GB without yielding.
 */
export const fetchBytesMax = 4 * 1024 * 1024;

/**
 * From level 2 on, a fetch takes a further job only if its jobs then have at most this many bytes in the response. gRPC
 * libraries receive 4 MiB by default, and the rest is for a frame's outcomes and the IDs of its new jobs.
 */
export const fetchedJobsBytesMax = 3.5 * 1024 * 1024;

/**
 * A command stops reading tags for budgets and approval policies after this much work, where each byte of tags counts
 * as 1. That is enough for an SDK's frame of 2,000 acks, even if every job has the largest allowed tags.
 */
export const tagWorkMax = 64 * 1024 * 1024;
/** The work that is charged for decoding one tag, and for each use of a tag's budget. */
export const tagWorkOfStep = 512;

/**
 * A command stops once it has written this many bytes to memory and the archive, and leaves its remaining jobs to
 * another command. An ack of 40 bytes can copy a job of several MB, and a request can contain 10,000 acks.
 */
export const writtenBytesMax = 16 * 1024 * 1024;

/**
 * After this much work, an entry skips the commands that are allowed to wait for a later entry. Each command has its
 * own limits, but an entry can contain thousands of commands and is applied without yielding. Each byte that is
 * written, leased or read from tags counts as 1.
 */
export const entryWorkMax = 32 * 1024 * 1024;
/** The work that is charged for each event, which stands for one change of a job. */
export const entryWorkOfEvent = 128;

/**
 * A command leaves its remaining jobs to another command after this many updates of a scheduler's tree. Starting a job
 * usually takes fewer than 10 updates, but can take thousands if its key is combined with thousands of other keys.
 */
export const schedulerUpdatesMax = 50_000;
/** The work that is charged to the entry for each of these updates. */
export const entryWorkOfSchedulerUpdate = 128;

/** Each entry frees at most this many rows of cleared and destroyed queues. */
export const sweepJobsMax = 1000;

/** Each entry removes at most this many expired unique keys, and as many expired request IDs. */
export const forgetMax = 256;

/** A job's stored failures are limited to this total size, but the newest failure is always kept. */
export const failureBytesKeptMax = 1024 * 1024;

/** Each entry moves at most this many bytes out of the arena's sparse segments. */
export const compactBytesMax = 32 * 1024;

/** An event's data is omitted if it is longer than this. */
export const eventDataBytesMax = 4096;

/** A snapshot contains at most this many recent events, which take about 60 bytes each. */
export const snapshotEventsMax = 32_768;

/** The reason for a hold and the note of a revision are truncated to this length. */
export const noteBytesMax = 4096;

/** The maximum number of jobs that one fetch holds or postpones, and of held jobs that one tick reviews. */
export const skippedJobsMax = 1000;
