// Reads the event log to detect changes to the jobs that are currently shown in a dashboard.

import { type EventLog, EventType } from "@corvo/engine";

/** The types of events that affect many jobs at once, and therefore carry no job ID. */
const affectsManyJobs: ReadonlySet<number> = new Set([
  EventType.queueCleared,
  EventType.queueDeleted,
  EventType.purged,
]);

/** A job that at least one dashboard is showing. */
export interface WatchedJob {
  /** The number of subscribers that watch the job. */
  readers: number;
  /** The position in the event log (a sequence number) of the last event that may have changed this job. */
  changedSeq: number;
}

/**
 * Detects changes to the jobs that open dashboards are showing. It reads each event only once, however many dashboards
 * are open.
 */
export class JobChanges {
  private readonly watched = new Map<number, WatchedJob>();
  private seenSeq = 0;

  constructor(private readonly events: EventLog) {}

  /**
   * Starts tracking changes to the job whose internal sequence number is `seq`. Call `release` once for every call to
   * this method.
   */
  watch(seq: number): WatchedJob {
    if (this.watched.size === 0) this.seenSeq = this.events.lastSeq;
    let job = this.watched.get(seq);
    if (job === undefined) this.watched.set(seq, (job = { readers: 0, changedSeq: this.events.lastSeq }));
    job.readers++;
    return job;
  }

  release(seq: number): void {
    const job = this.watched.get(seq);
    if (job !== undefined && --job.readers === 0) this.watched.delete(seq);
  }

  /**
   * Reads the new events, and marks the watched jobs that they affect as changed. If some of the new events have
   * already been discarded, every watched job is marked as changed.
   */
  refresh(): void {
    const { events, watched } = this;
    const last = events.lastSeq;
    if (watched.size === 0 || last === this.seenSeq) return;
    const isWhole = this.seenSeq + 1 >= events.firstSeq;
    for (let seq = this.seenSeq + 1; isWhole && seq <= last; seq++) {
      const at = events.slot(seq);
      const jobSeq = events.jobSeqAt(at);
      const job = jobSeq === 0 ? undefined : watched.get(jobSeq);
      if (job !== undefined) job.changedSeq = seq;
      else if (jobSeq === 0 && affectsManyJobs.has(events.typeAt(at))) this.changeAll(seq);
    }
    if (!isWhole) this.changeAll(last);
    this.seenSeq = last;
  }

  private changeAll(seq: number): void {
    for (const job of this.watched.values()) job.changedSeq = seq;
  }
}
