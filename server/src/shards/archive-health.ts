// Starts the background check for corruption (the scrub) in a shard's archive, and the repair of damaged records. The
// results are logged, and `archiveStatus` provides them to the cluster status, the metrics and `corvo doctor`.
import { create } from "@bufbuild/protobuf";
import { type ArchiveStatus, ArchiveStatusSchema } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { formatJobId, sleep } from "@corvo/protocol";
import type { KnownDamage, OpenedReplica } from "@corvo/replica";
import { type ArchiveItem, type ArchiveRange, type DamagedRange, rangeAt } from "@corvo/storage";
import type { View } from "@corvo/view";
import { fetchArchiveRange } from "../cluster/archive-ranges.js";
import type { Membership } from "../cluster/membership.js";
import { deleteFormerData, formerDataIn } from "../cluster/rejoin.js";
import type { Log } from "../util/log.js";
import { timestamp } from "../util/messages.js";
import { detach } from "../util/uncaught.js";

export const archiveRunbook = "docs/operations/troubleshooting.md#records-in-the-archive-are-damaged";

/** The maximum number of job IDs in one log line. */
const loggedJobsMax = 200;
/** The cluster status lists the IDs of at most this many damaged jobs. */
const statusJobsMax = 20;
const searchMsMax = 5000;
const formerDataCheckMs = 500;
const requester = { client: "archive repair", isGone: () => false };

/**
 * Repairs one shard's archive, the files that store finished jobs. It fetches intact records from other nodes, looks up
 * the affected jobs in the search index, and logs the damage with the IDs of those jobs.
 */
export class ArchiveHealth {
  /**
   * Maps the sequence number of a job whose stored record is corrupt to the job's ID. The ID of a finished job has to be
   * looked up in the search index, so this map caches it.
   */
  private readonly ids = new Map<number, string>();
  /**
   * The sequence numbers of damaged jobs whose IDs could not be looked up, for example because the search index was
   * still starting.
   */
  private readonly unnamed = new Set<number>();
  /** The directories with the data that this node had before it rejoined its cluster. */
  formerData: readonly string[] = [];
  private readonly stopped = new AbortController();

  constructor(
    readonly opened: Pick<OpenedReplica, "replica" | "repair" | "scrub">,
    private readonly view: View | undefined,
    private readonly membership: Membership | undefined,
    private readonly log: Log,
  ) {
    opened.repair.start({
      fetch: (node, range) => this.fetch(node, range),
      locateJobs: async (ranges) => view?.finishedJobsIn(ranges, searchMsMax),
      onRepaired: (segment, ranges) => {
        const damage = ranges[0]?.what ?? "the file's header or index was unreadable";
        log.warn("repaired damage in the archive; check this machine's disk", {
          segment,
          records: ranges.length,
          damage,
        });
        detach("adding repaired jobs to the search index", view?.segmentRepaired(segment));
      },
      onUnrepaired: (damage) => detach("reporting damage in the archive", this.report(damage)),
    });
    opened.scrub.start(({ message }) =>
      log.warn("could not check the archive; trying again later", { error: message }),
    );
    if (membership !== undefined) detach("deleting the data from before a rejoin", this.releaseFormerData(membership));
  }

  close(): void {
    this.stopped.abort();
  }

  /**
   * Deletes the data from before a rejoin once this node votes again, and has checked that it can read every record
   * that a job needs. Until then, the old log and archive may have the only intact copy of a record.
   */
  private async releaseFormerData({ options: { clock, dataDir }, nodes, self }: Membership): Promise<void> {
    const { repair, scrub } = this.opened;
    const { signal } = this.stopped;
    const isRepaired = (): boolean =>
      nodes.all().some(({ id, voter }) => voter && id === self.id) &&
      scrub.checkedMs > 0 &&
      [...repair.damage.values()].every(({ isLost, needed }) => isLost && needed.length === 0);
    this.formerData = await formerDataIn(dataDir);
    if (this.formerData.length === 0) return;
    while (!signal.aborted && !isRepaired()) await sleep(clock, formerDataCheckMs, signal);
    if (signal.aborted) return;
    await deleteFormerData(dataDir, clock.nowMs(), this.log);
    this.formerData = [];
  }

  /**
   * Returns the ID of the damaged job with this sequence number. A job ID encodes the creation time and the sequence
   * number. If the real ID cannot be found, this returns an ID whose creation time is zero.
   */
  idOf(seq: number): string {
    return this.opened.replica.engine.idOfUnfinished(seq) ?? this.ids.get(seq) ?? formatJobId(0, seq);
  }

  /**
   * Looks up, in the background, the IDs of damaged jobs whose earlier lookup failed. The cluster status can then list
   * those jobs by ID.
   */
  retryLookups(): void {
    const seqs = [...this.unnamed];
    this.unnamed.clear();
    if (seqs.length > 0) detach("looking up damaged jobs", this.nameJobs(seqs));
  }

  /**
   * Looks up the IDs of the jobs whose records are damaged beyond repair. A backup waits for this before it ends, so
   * that the cluster status can list those jobs right afterwards.
   */
  async whenNamed(): Promise<void> {
    await this.nameJobs(
      [...this.opened.repair.damage.values()].flatMap(({ jobs, lost }) => (lost.length > 0 ? jobs : [])),
    );
  }

  /**
   * Returns a callback that a backup or export calls whenever it skips damaged records of finished jobs. The callback
   * logs one warning for each affected file.
   */
  omissionLogger(): (range: DamagedRange) => void {
    let lastSegment = 0;
    return ({ segment, offset, what }) => {
      const damage = this.opened.repair.damage.get(segment);
      if (segment === lastSegment || (damage?.needed.length === 0 && rangeAt(damage.ranges, offset))) return;
      lastSegment = segment;
      const logging = this.nameJobs(damage?.jobs ?? []).then((ids) =>
        this.log.warn("the backup leaves out damaged records", {
          segment,
          damage: what,
          job_ids: ids,
          runbook: archiveRunbook,
        }),
      );
      detach("reporting damage in the archive", logging);
    };
  }

  private async fetch(id: number, range: ArchiveRange): Promise<ArchiveItem[]> {
    const { membership } = this;
    const node = membership?.nodes.all().find((one) => one.id === id);
    try {
      if (membership === undefined || node === undefined) throw new Error("its address is unknown");
      return await fetchArchiveRange(membership.http, membership.addresses.of(node), { ...membership.self, id }, range);
    } catch (cause) {
      throw new Error(`node ${node?.name ?? id} could not be asked for its copy: ${(cause as Error).message}`);
    }
  }

  private async report({ segment, needed, jobs, lost, problem }: KnownDamage): Promise<void> {
    const ids = await this.nameJobs(jobs);
    const facts = { segment, records: needed.length, damage: needed[0]?.what, job_ids: ids, runbook: archiveRunbook };
    if (lost.length > 0 && needed.length > 0)
      this.log.error("records in the archive are damaged, and there is no intact copy", {
        ...facts,
        ...(this.formerData.length > 0 && { former_data: this.formerData.join(",") }),
        hint: "the unreadable bytes are kept until you delete these jobs, so deleted jobs in the same file are not erased",
      });
    if (problem !== undefined)
      this.log.warn("could not repair the archive; trying again later", { error: problem, ...facts });
  }

  private async nameJobs(all: readonly number[]): Promise<string> {
    const seqs = all.slice(0, loggedJobsMax);
    if (seqs.some((seq) => !this.ids.has(seq))) {
      await this.view?.whenSeen(this.opened.replica.engine.appliedIndex, searchMsMax);
      const found = await this.view?.select({ seqs }, seqs.length, searchMsMax, requester).catch(() => undefined);
      if (this.view && !found) for (const seq of seqs) this.unnamed.add(seq);
      for (const [i, seq] of found?.seqs.entries() ?? []) this.ids.set(seq, formatJobId(found!.created[i], seq));
    }
    return seqs.map((seq) => this.idOf(seq)).join(",");
  }
}

/**
 * Summarizes, for all shards, the damage that was found in the files of finished jobs and the repairs that were made.
 */
export function archiveStatus(shards: readonly { archiveHealth: ArchiveHealth }[]): ArchiveStatus {
  const status = create(ArchiveStatusSchema);
  const checkedMs = Math.min(...shards.map(({ archiveHealth }) => archiveHealth.opened.scrub.checkedMs));
  if (checkedMs > 0) status.checkedAt = timestamp(checkedMs);
  const lostJobs = new Set<string>();
  for (const { archiveHealth } of shards) {
    const { repair, scrub } = archiveHealth.opened;
    archiveHealth.retryLookups();
    status.repairedRecords += repair.repaired;
    status.formerDataDirs.push(...archiveHealth.formerData);
    for (const { ranges, lost, needed, jobs, isLost, problem = "" } of repair.damage.values()) {
      status.problem ||= problem;
      if (!isLost) status.damagedRecords += Math.max(1, ranges.length - lost.length);
      if (lost.length === 0) continue;
      status.lostRecords += needed.length;
      for (const seq of jobs.slice(0, statusJobsMax - lostJobs.size)) lostJobs.add(archiveHealth.idOf(seq));
    }
    status.problem ||= scrub.problem ?? "";
  }
  status.lostJobIds = [...lostJobs];
  return status;
}
