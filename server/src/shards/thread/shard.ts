import { programLevels } from "@corvo/replica";
import type { Belonging, Opener, Surroundings } from "../opener.js";
import type { BulkCheck, Shard, ShardObserver } from "../shard.js";
import { ShardStopped, unpacked } from "./errors.js";
import { EventsCopy } from "./events.js";
import type { Notices } from "./host.js";
import { Link } from "./link.js";
import type { Inbox } from "./messages.js";
import { membersOf, threadArchive, threadGroup, threadSnapshotter, threadView } from "./parts.js";
import { threadReads } from "./reads.js";
import { ThreadReplica } from "./replica.js";

/** The engine level rises once in the life of a program, so the other shards need not hear of it at once. */
const levelCheckMs = 100;

/** Starts a thread for a shard, and stands for that shard in the main thread. */
export class ShardThread implements Opener {
  private readonly link: Link;
  private readonly replica: ThreadReplica;
  private readonly events: EventsCopy;
  private readonly refilled = new Set<string>();
  private observer: ShardObserver | undefined;
  private checkedBulk: BulkCheck | undefined;
  private isMember = false;
  private timer: NodeJS.Timeout | undefined;

  constructor(
    private readonly around: Surroundings,
    core: WebAssembly.Module,
  ) {
    const { shard, log, onFatal } = around;
    const { levels = programLevels, virtualClock, clock: _, ...options } = around.options;
    const notices: Notices = {
      log: (level, message, facts) => log[level](message, facts),
      fatal: (thrown, message) => onFatal(unpacked(thrown), message),
      checkBulk: async (number, command) => this.link.tell("bulkChecked", number, await this.checkedBulk!(command)),
      ready: (queue, fetches) => this.replica.waiters.wake(queue, fetches),
    };
    const { max, waitMs } = levels;
    const data = { shard, options, levels: { max, waitMs }, hasVirtualClock: virtualClock !== undefined, core };
    this.link = new Link(data, { notices, changes: (inbox) => this.changes(inbox), failed: onFatal });
    this.events = new EventsCopy(options.eventsKept);
    const engine = threadReads({ link: this.link, events: this.events.log, refilled: this.refilled }, undefined);
    this.replica = new ThreadReplica(this.link, engine, levels, options.pendingMax);
  }

  open(belonging: Belonging): Promise<void> {
    this.isMember = belonging.member !== undefined;
    return this.unlessEnded(this.link.ask("open", belonging));
  }

  async start(): Promise<Shard> {
    const { link, replica } = this;
    await this.unlessEnded(link.ask("start"));
    const { now, later } = membersOf<Shard>(link, undefined);
    return {
      replica,
      archive: threadArchive(link),
      view: this.around.options.readView ? threadView(link) : undefined,
      inGroup: this.isMember ? threadGroup(link) : undefined,
      snapshotter: threadSnapshotter(link),
      get isDiskFull() {
        return link.status!.isDiskFull;
      },
      facts: () => now("facts"),
      query: later("query"),
      observe: (observer) => {
        this.observer = observer;
      },
      accessChanged: () => link.checkCallers(),
      wakeBulk: (checked) => {
        this.checkedBulk = checked;
        link.tell("wakeBulk");
      },
      beginBackup(made) {
        const backup = link.call("beginBackup", made);
        return { next: () => link.ask("moreBackup", backup), close: () => link.ask("endBackup", backup) };
      },
    };
  }

  follow(level: () => number): void {
    let told = 1;
    this.timer = setInterval(() => {
      if (told !== level()) this.link.tell("follow", (told = level()));
    }, levelCheckMs);
  }

  async close(): Promise<void> {
    clearInterval(this.timer);
    this.replica.endLongPolls();
    try {
      await this.unlessEnded(this.link.ask("close"));
    } catch (cause) {
      if (!(cause instanceof ShardStopped)) throw cause; // that was reported as fatal
    } finally {
      await this.link.close();
    }
  }

  private async unlessEnded(step: Promise<void>): Promise<void> {
    const hasEnded = await Promise.race([step.then(() => false), this.link.exited.then(() => true)]);
    if (hasEnded) throw new ShardStopped(`the thread of shard ${this.around.shard} has ended`);
  }

  /** `changes` in `entry.ts` writes them. */
  private changes(inbox: Inbox): void {
    this.events.read(inbox);
    for (const queue of inbox.next<string[]>()) this.refilled.add(queue);
    const [syncs, entries] = [inbox.next<number[]>(), inbox.next<number[]>()];
    for (const ms of syncs) this.observer?.synced(ms);
    for (let at = 0; at < entries.length; at += 4)
      this.observer?.applied(entries[at], entries[at + 1], entries[at + 2], entries[at + 3]);
  }
}
