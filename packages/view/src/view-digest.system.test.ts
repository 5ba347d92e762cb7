import { expect, test } from "vitest";
import { forEachSeed } from "../../../tools/seeded.js";
import { Dice } from "../../engine/test/dice.js";
import { Commands } from "../../engine/test/fuzz.js";
import { Bench } from "../../engine/test/kit.js";
import { viewDigest } from "../test/digest.js";
import { TestView } from "../test/kit.js";

test.each([
  ["copies of finished jobs", undefined],
  ["finished jobs from the archive", 200],
])("a view that follows random commands with %s equals a rebuilt one", async (_, feedCopyBytesMax) => {
  await forEachSeed([1], 0.25, (seed) => {
    const dice = new Dice(seed * 7919);
    const bench = new Bench({
      sharedLedgersFrom: 8,
      viewFeed: true,
      archiveSegmentBytesMax: 20_000,
      requestIdsMax: 50,
      workersMax: 4,
      feedCopyBytesMax,
    });
    const commands = new Commands(dice, 60);
    const feed = bench.engine.feed!;
    const followed = new TestView(bench);
    const behind = new TestView(bench);
    const { db } = followed.store;
    const withoutQueue = db.prepare("SELECT seq FROM jobs WHERE queue NOT IN (SELECT serial FROM queues)");
    let compared = 0;
    for (let step = 0; step < 900; step++) {
      bench.nowMs += dice.chance(70) ? 0 : dice.below(1500);
      if (dice.chance(1)) bench.setClock(dice.below(60_000) - 30_000);
      const given = [];
      for (let n = 1 + dice.below(3); n > 0; n--) given.push(bench.looked(commands.any()));
      bench.applyAll(given);
      if (dice.chance(3)) followed.setTextIndex(dice.one(["a", "b", "c"]), dice.chance(70));
      commands.learn(bench.engine, bench.nowMs);
      if (!feed.packing && dice.chance(20)) feed.begin();
      // One part at a time. Changes in between belong to the next interval.
      if (feed.packing && dice.chance(60)) followed.step(1 + dice.below(3000));
      expect(withoutQueue.all()).toEqual([]);
      if (dice.chance(30)) followed.store.text.step(followed.payloads, 1 + dice.below(20));
      if (step % 150 !== 149) continue;
      followed.follow();
      expect(followed.store.progress.index).toBe(bench.engine.appliedIndex);
      catchUp(behind);
      const rebuilt = viewDigest(new TestView(bench).store.db);
      expect([viewDigest(db), viewDigest(behind.store.db)]).toEqual([rebuilt, rebuilt]);
      compared++;
      for (const view of [followed, behind]) expectTextIndexed(view);
      for (let n = 0; n < 10; n++) foundByTime(followed, bench.nowMs - dice.below(100_000), dice.below(50_000));
      for (const queue of bench.engine.queues()) {
        const rows = db
          .prepare(
            "SELECT state, count(*) AS n FROM jobs j JOIN queues q ON q.serial = j.queue WHERE q.name = ? GROUP BY state",
          )
          .all(queue.name);
        const counted = Object.fromEntries((rows as { state: number; n: number }[]).map(({ state, n }) => [state, n]));
        const { pending, active, held, completed, retrying, dead, cancelled, scheduled, waiting, rollingBack, parked } =
          queue;
        const kept = [
          pending,
          active,
          held,
          completed,
          retrying,
          dead,
          cancelled,
          scheduled,
          waiting,
          rollingBack,
          parked,
        ];
        expect(kept.map((_, i) => counted[i + 1] ?? 0)).toEqual(kept);
        // Searches take their totals from these, and skip a state that has none.
        const stored = db.prepare("SELECT s1, s2, s3, s4, s5, s6, s7, s8, s9, s10, s11 FROM queues WHERE name = ?");
        expect(stored.raw().get(queue.name)).toEqual(kept);
      }
    }
    expect(compared).toBe(6);
  });
});

/** Updates a view that has missed the feed's changes, as `View` does if its file is older than the snapshot. */
function catchUp(view: TestView): void {
  const { store, feed } = view;
  const { queues, archiveEnd } = store.progress;
  store.apply(feed.packDestroyed(queues));
  store.apply(feed.packStale(store.rowsAfter(0, 10_000)).chunks);
  feed.beginAll(archiveEnd);
  view.finishInterval();
}

/** Jobs are found by their creation times, which may decrease. */
function foundByTime({ store: { db }, searcher }: TestView, afterMs: number, spanMs: number): void {
  const times = { createdAfter: afterMs, createdBefore: afterMs + spanMs };
  const { seqs } = searcher.select(times, 10_000, 1);
  const wanted = db
    .prepare("SELECT seq FROM jobs WHERE created > ? AND created < ? ORDER BY seq")
    .pluck()
    .all(afterMs, afterMs + spanMs);
  expect([...seqs]).toEqual(wanted);
}

/** Exactly the jobs of the queues with a text index have terms, and each is found by its payload. */
function expectTextIndexed(view: TestView): void {
  const { db } = view.store;
  view.indexText();
  const seqs = (sql: string) => db.prepare(sql).pluck().all();
  expect(seqs("SELECT rowid FROM words ORDER BY rowid")).toEqual(
    seqs("SELECT seq FROM jobs j JOIN queues q ON q.serial = j.queue WHERE q.has_text_index ORDER BY seq"),
  );
  for (const { id, queue, payloadJson } of view.page({ limit: 30 }).jobs) {
    const { jobs } = view.page({ filter: { queue, payloadContains: payloadJson.split("\\")[0] } });
    expect(jobs.map((job) => job.id)).toContain(id);
  }
}
