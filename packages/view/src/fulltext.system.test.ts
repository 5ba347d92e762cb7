import { SequenceMode } from "@corvo/gen/corvo/v1/flow_pb.js";
import { ChangeJobRequestSchema, DeleteJobRequestSchema, RejectJobRequestSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { forEachSeed } from "../../../tools/seeded.js";
import { Dice } from "../../engine/test/dice.js";
import { Bench } from "../../engine/test/kit.js";
import { TestView } from "../test/kit.js";

/** Letters with and without case or accents, separators, escapes, and characters that UTF-16 splits. */
const letters = [
  "a",
  "b",
  "B",
  "1",
  "é",
  "İ",
  "Σ",
  "ς",
  "𐐀",
  "😀",
  "-",
  " ",
  '\\"',
  "\\u0062",
  "\\n",
  "\\\\",
  "ab",
  "ba",
];

const newView = (): TestView => new TestView(new Bench({ viewFeed: true }));
const ids = (jobs: readonly { id: string }[]): string[] => jobs.map(({ id }) => id);

test("searches return the same jobs with a text index, without one, and while it is being built", async () => {
  await forEachSeed([1], 0.25, (seed) => {
    const dice = new Dice(seed);
    const text = (max: number): string => Array.from({ length: 1 + dice.below(max) }, () => dice.one(letters)).join("");
    const [plain, indexed] = [newView(), newView()];
    const jobs: { id: string; text: string }[] = [];
    let matches = 0;
    for (let step = 0; step < 300; step++) {
      const [queue, payload, tagsJson] = [
        dice.one(["x", "y"]),
        `"${text(14)}"`,
        dice.chance(30) ? `{"t":"${text(5)}"}` : "",
      ];
      const [id] = [plain, indexed].map((view) => view.enqueue(queue, payload, { tagsJson }));
      jobs.unshift({ id, text: `"${JSON.parse(payload)}"` });
      if (dice.chance(20)) {
        const [{ id: jobId }] = jobs.splice(dice.below(jobs.length), 1);
        for (const view of [plain, indexed]) view.send(Verb.DELETE, DeleteJobRequestSchema, { jobId });
      }
      if (dice.chance(10)) indexed.setTextIndex(dice.one(["x", "y"]), dice.chance(75));
      for (const view of [plain, indexed]) view.follow();
      if (dice.chance(50)) indexed.store.text.step(indexed.payloads, 1 + dice.below(30));
      const from = dice.below(6);
      const q = [...(jobs[dice.below(jobs.length)]?.text ?? "a")].slice(from, from + 1 + dice.below(8)).join("") || "a";
      const lower = (one: string): string => one.replace(/[A-Z]/g, (letter) => letter.toLowerCase());
      const expected = ids(jobs.filter((job) => lower(job.text).includes(lower(q))));
      for (const view of [plain, indexed])
        expect(ids(view.page({ filter: { payloadContains: q } }).jobs), JSON.stringify(q)).toEqual(expected);
      const limit = 1 + dice.below(20);
      expect(ids(indexed.fulltext(q, limit)), JSON.stringify(q)).toEqual(ids(plain.fulltext(q, limit)));
      matches += expected.length;
    }
    expect(matches).toBeGreaterThan(300);
  });
});

test.each([false, true])("words come before parts of words and queue names (text index: %s)", (hasIndex) => {
  const view = newView();
  view.setTextIndex("mail", hasIndex);
  const payloads = ['"Café order_1"', '"cafeteria order-1"', '{"to":"ADA"}'];
  const [cafe, cafeteria, ada] = payloads.map((payload) => view.enqueue("mail", payload, { tagsJson: '{"a":"vip"}' }));
  view.follow();
  view.indexText();
  expect(ids(view.fulltext("CAFE"))).toEqual([cafe]);
  expect(ids(view.fulltext("afete"))).toEqual([cafeteria]);
  expect(ids(view.fulltext("1 order"))).toEqual([cafeteria, cafe]);
  expect(ids(view.fulltext("order_1"))).toEqual([cafe]);
  expect(ids(view.fulltext("vip ada"))).toEqual([ada]);
  expect(ids(view.fulltext("ail"))).toEqual([ada, cafeteria, cafe]);
  expect(view.fulltext("ada cafe")).toEqual([]);
});

test("a text index spares a search the payloads that cannot match, and is removed when it is turned off", () => {
  const view = newView();
  const orders = Array.from({ length: 100 }, (_, i) =>
    view.enqueue("q", `{"order":${1000 + i},"to":"ada@example.com"}`),
  );
  const readsOf = (search: () => unknown): number => {
    view.follow();
    view.indexText();
    view.reads.length = 0;
    search();
    return view.reads.length;
  };
  const byPart = () =>
    expect(ids(view.page({ filter: { payloadContains: 'rder":1042,' } }).jobs)).toEqual([orders[42]]);
  const byWord = () => expect(ids(view.fulltext("1042"))).toEqual([orders[42]]);
  const absent = () => expect(view.fulltext("xample.org")).toEqual([]);
  expect([byPart, byWord, absent].map(readsOf)).toEqual([100, 100, 200]);
  for (const name of ["q", "other"]) view.setTextIndex(name, true);
  expect([byPart, byWord, absent].map(readsOf)).toEqual([1, 1, 0]);
  view.setTextIndex("q", false);
  expect([byPart, byWord, absent].map(readsOf)).toEqual([100, 100, 200]);
  expect(view.store.db.prepare("SELECT count(*) FROM words").pluck().get()).toBe(0);
});

test("a job whose payload was replaced, changed or revised is found by its new words only", () => {
  const view = newView();
  view.setTextIndex("q", true);
  const flow = { sequence: { key: "k", mode: SequenceMode.REPLACE } };
  view.enqueue("q", '"old"', { flow });
  const jobId = view.enqueue("q", '"old"');
  const changedId = view.enqueue("q", '"old"');
  view.follow();
  view.indexText();
  view.enqueue("q", '"fresh"', { flow });
  view.send(Verb.CHANGE_JOB, ChangeJobRequestSchema, { jobId: changedId, payloadJson: '"fresh"' });
  view.send(Verb.HOLD, RejectJobRequestSchema, { jobId });
  view.send(Verb.REJECT, RejectJobRequestSchema, { jobId, revise: true, payloadJson: '"fresh"' });
  view.follow();
  expect(view.fulltext("fresh")).toHaveLength(3);
  view.indexText();
  const withWord = view.store.db.prepare("SELECT count(*) FROM words WHERE words MATCH ?").pluck();
  expect([withWord.get("old"), withWord.get("fresh")]).toEqual([0, 3]);
});

test("a text index does not rule out a job whose payload it could not read", () => {
  const view = newView();
  view.setTextIndex("q", true);
  view.enqueue("q", '"needle"');
  view.damaged.add(view.bench.engine.lastSeq);
  view.follow();
  view.indexText();
  expect(view.page({ filter: { payloadContains: "needle" } }).damagedJobIds).toHaveLength(1);
});
