import type { Asker } from "@corvo/view";
import type { GroupFacts, InGroup } from "../../cluster/in-group.js";
import type { ViewAccess } from "../interfaces.js";
import type { Shard, ShardArchive } from "../shard.js";
import type { Host } from "./host.js";
import type { Link } from "./link.js";

/** Archive, read view, Raft group and snapshots of a shard in another thread. */

/** Maximum age of `recentFacts`. Health probes need no credential, so they must not block the main thread each time. */
const recentMs = 100;

type Owner = Parameters<Host["use"]>[0];

/** Members of one part: `now` waits for the thread, `later` makes a method that returns a promise. */
export function membersOf<Part>(link: Link, owner: Owner) {
  return {
    now: (name: keyof Part & string, ...given: unknown[]) => link.call("use", owner, name, given) as never,
    later:
      (name: keyof Part & string) =>
      (...given: unknown[]) =>
        link.ask("use", owner, name, given) as Promise<never>,
  };
}

export function threadArchive(link: Link): ShardArchive {
  const { now, later } = membersOf<ShardArchive>(link, "archive");
  return {
    find: later("find"),
    read: later("read"),
    get bytes() {
      return now("bytes");
    },
    async findEach(seqs, visit) {
      for (let left = seqs; left.length > 0; ) {
        const { records, isAll } = await link.ask("findSome", left);
        if (records.some((record) => visit(record) === false) || isAll) return;
        const found = new Set(records.map(({ seq }) => seq));
        left = left.filter((seq) => !found.has(seq));
      }
    },
    async *recordsBetween(from, to) {
      const records = await link.ask("beginRecords", from, to);
      try {
        const more = () => link.ask("moreRecords", records);
        for (let some = await more(); some.length > 0; some = await more()) yield* some;
      } finally {
        await link.ask("endRecords", records);
      }
    },
  };
}

export function threadView(link: Link): ViewAccess {
  const { now, later } = membersOf<ViewAccess>(link, "view");
  const search =
    (name: keyof ViewAccess) =>
    (...given: unknown[]) => {
      const by = given.pop() as Asker;
      return link.askWhile(() => !by.isGone(), "search", name, given, by.client) as Promise<never>;
    };
  return {
    compare: search("compare"),
    count: search("count"),
    fulltext: search("fulltext"),
    page: search("page"),
    select: search("select"),
    rebuild: later("rebuild"),
    whenSeen: later("whenSeen"),
    get backlog() {
      return now("backlog");
    },
    get index() {
      return now("index");
    },
    get lag() {
      return now("lag");
    },
    get opening() {
      return now("opening");
    },
    get overflows() {
      return now("overflows");
    },
    get state() {
      return now("state");
    },
  };
}

export function threadGroup(link: Link): InGroup {
  const { now, later } = membersOf<InGroup>(link, "inGroup");
  let last: { facts: GroupFacts; atMs: number } | undefined;
  const facts = (): GroupFacts => (last = { facts: now("facts"), atMs: performance.now() }).facts;
  return {
    facts,
    recentFacts: () => (last && performance.now() - last.atMs < recentMs ? last.facts : facts()),
    lags: () => now("lags"),
    change: later("change"),
    confirm: later("confirm"),
    leave: later("leave"),
    moveLeader: later("moveLeader"),
    moveTo: later("moveTo"),
    whenMustReopen: later("whenMustReopen"),
    whenReady: later("whenReady"),
    get isRecent() {
      return link.status!.isRecent;
    },
  };
}

export function threadSnapshotter(link: Link): Shard["snapshotter"] {
  const { now, later } = membersOf<Shard["snapshotter"]>(link, "snapshotter");
  return {
    hold: (change) => link.tell("use", "snapshotter", "hold", [change]),
    settled: later("settled"),
    get isWriting() {
      return now("isWriting");
    },
    get latestMs() {
      return link.status!.snapshotMs;
    },
  };
}
