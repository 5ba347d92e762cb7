// Builds the responses for one subscriber of the dashboard's live updates.

import type { DescMethod, MessageInitShape } from "@bufbuild/protobuf";
import { BulkService, type BulkTaskSchema } from "@corvo/gen/corvo/v1/bulk_pb.js";
import type { WatchRequest } from "@corvo/gen/corvo/v1/live_pb.js";
import { SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type Access, accessOf, type Call, rejected, restExtensions } from "@corvo/transport";
import { denied } from "../../auth/permissions.js";
import { principalOf } from "../../auth/principal.js";
import { taskMessage } from "../../features/bulk/progress.js";
import { checkQuery, eventViewOf } from "../../features/events/filter.js";
import { readsOf } from "../../rpc/context.js";
import { timestamp } from "../../util/messages.js";
import { serverVersion } from "../../util/version.js";
import { type Board, encodePart, type Part, same } from "./board.js";
import type { LiveDeps } from "./deps.js";
import { EventTail } from "./event-tail.js";
import type { JobChanges } from "./job-changes.js";
import { NewJobs } from "./new-jobs.js";
import { WatchedJobs } from "./watched-jobs.js";

/** If nothing has changed for this many milliseconds, the subscriber gets an empty response as a keepalive. */
const keepaliveMs = 5_000;
/** An update that is larger than this many bytes is split into several responses. */
const responseBytesMax = 128 * 1024;

const access = (method: DescMethod): Access => accessOf(method, restExtensions);
const jobsAccess = access(SearchService.method.searchJobs);
const bulkAccess = access(BulkService.method.getBulkTask);
const eventsAccess = access(WorkerService.method.subscribe);

/** The cached data that `LiveHub` passes to a `Watcher`, which builds a subscriber's next response from it. */
export interface Sources {
  /** Maps each subscribed topic to its cached rows. Callers who may see the same data share these caches. */
  boards: ReadonlyMap<number, Board>;
  /**
   * Identifies the set of data that the subscriber may see. Callers who may see the same data have the same value. If
   * the value changes for a subscriber, the server sends that subscriber the whole state again.
   */
  tenant: string;
  /** The cached rows in `boards` include all changes up to this Raft log index. */
  index: number;
}

/** Holds what one subscriber watches, and which changes it has already been sent. */
export class Watcher {
  /**
   * The time at which the server started to build or send this subscriber's current response, in milliseconds on the
   * monotonic clock. It is 0 if no response is in progress.
   */
  busySinceMs = 0;
  /** For each topic, the version of the cached rows that was last sent to the subscriber. */
  private readonly versions = new Map<number, number>();
  private readonly jobs: WatchedJobs;
  private readonly events: EventTail | undefined;
  private readonly newJobs: NewJobs | undefined;
  private readonly tasks = new Map<string, object>();
  private tenant: string | undefined;
  private sent = { index: -1, atMs: 0, leaderId: "" };

  constructor(
    private readonly deps: LiveDeps,
    changes: JobChanges,
    readonly call: Call,
    readonly request: WatchRequest,
  ) {
    const { jobIds, events, newJobs, afterIndex } = request;
    if (events !== undefined) checkQuery(events, eventViewOf(principalOf(call)));
    this.jobs = new WatchedJobs(deps, changes, jobIds);
    this.events = events && new EventTail(deps.replica.engine.events, events, Number(afterIndex));
    this.newJobs = newJobs && new NewJobs(deps, newJobs);
  }

  /** Reports whether the subscriber has not been sent any response yet. */
  get isNew(): boolean {
    return this.sent.index === -1;
  }

  close(): void {
    this.jobs.close();
  }

  /**
   * Returns the next encoded updates for a subscribed dashboard, or an empty list if there is nothing to send. Throws
   * if the caller lacks permission for any of the watched data.
   *
   * `Poll` can send only one response, so it sets `whole`. The method then waits until the count of new jobs is ready,
   * and puts everything into a single response.
   */
  async next({ boards, tenant, index }: Sources, whole = false): Promise<Uint8Array[]> {
    this.checkAccess(boards);
    const isRestart = tenant !== this.tenant || !this.canContinue(boards);
    if (isRestart) this.restart();
    this.tenant = tenant;
    const parts: Uint8Array[] = [];
    for (const [topic, board] of boards) {
      parts.push(...board.since(this.versions.get(topic) ?? 0));
      this.versions.set(topic, board.version);
    }
    const now = this.deps.clock.nowMs();
    const leaderId = leaderOf(this.deps);
    const own = [this.nextTasks(), this.events?.next(eventViewOf(principalOf(this.call)))];
    own.push(await this.jobs.next(this.call), await this.newJobs?.next(this.call, whole));
    for (const part of own) if (part !== undefined) parts.push(encodePart(part));
    const isQuiet = parts.length === 0 && index === this.sent.index && leaderId === this.sent.leaderId;
    if (!isRestart && isQuiet && Math.abs(now - this.sent.atMs) < keepaliveMs) return [];
    this.sent = { index, atMs: now, leaderId };
    const head: Part = { now: timestamp(now), serverVersion, leaderId, logIndex: BigInt(index) };
    return inResponses(head, isRestart, parts, whole ? Number.POSITIVE_INFINITY : responseBytesMax);
  }

  /**
   * Throws unless the caller has permission to read everything that it has subscribed to. Each kind of data requires
   * the same permission as the regular API method that returns it. This check runs before every response.
   */
  private checkAccess(boards: ReadonlyMap<number, Board>): void {
    const who = principalOf(this.call);
    if (who === undefined) return;
    const { jobIds, newJobs, bulkIds, events } = this.request;
    const needed = [...boards.values()].map((board) => ["topics", board.access] as const);
    if (jobIds.length > 0) needed.push(["topics", jobsAccess]);
    if (newJobs !== undefined) needed.push(["topics", jobsAccess]);
    if (bulkIds.length > 0) needed.push(["topics", bulkAccess]);
    if (events !== undefined) needed.push(["topics", eventsAccess]);
    for (const [field, one] of needed) {
      const refusal = denied(who, one);
      if (refusal === undefined) continue;
      throw rejected("FORBIDDEN", refusal.message, { field });
    }
  }

  private canContinue(boards: ReadonlyMap<number, Board>): boolean {
    for (const [topic, board] of boards) if (!board.remembers(this.versions.get(topic) ?? 0)) return false;
    return true;
  }

  private restart(): void {
    this.versions.clear();
    this.tasks.clear();
    this.jobs.restart();
  }

  private nextTasks(): Part | undefined {
    const { bulkIds } = this.request;
    if (bulkIds.length === 0) return undefined;
    const reads = readsOf(this.deps, this.call);
    const bulkTasks: MessageInitShape<typeof BulkTaskSchema>[] = [];
    for (const id of bulkIds) {
      const task = reads.bulkTask(id);
      if (task === undefined || same(task, this.tasks.get(id))) continue;
      this.tasks.set(id, task);
      bulkTasks.push(taskMessage(task));
    }
    return bulkTasks.length === 0 ? undefined : { bulkTasks };
  }
}

/** Returns the leader's name, or an empty string if no leader is known. */
function leaderOf({ membership, replica, options }: LiveDeps): string {
  if (membership !== undefined) return membership.leader?.name ?? "";
  return replica.serving || replica.frozen ? options.nodeId : "";
}

/**
 * Concatenates encoded updates into responses, and starts a new response whenever the updates would exceed `bytesMax`.
 * Every response begins with the fields in `head`.
 */
function inResponses(head: Part, whole: boolean, parts: readonly Uint8Array[], bytesMax: number): Uint8Array[] {
  const responses: Uint8Array[] = [];
  let open = [encodePart({ ...head, whole })];
  let bytes = 0;
  for (const part of parts) {
    if (bytes > 0 && bytes + part.length > bytesMax) {
      responses.push(Buffer.concat(open));
      open = [encodePart(head)];
      bytes = 0;
    }
    open.push(part);
    bytes += part.length;
  }
  responses.push(Buffer.concat(open));
  return responses;
}
