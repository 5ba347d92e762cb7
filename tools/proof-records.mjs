// Keeps the latest long run of each part of `npm run prove` in a committed file, and decides which part is due next.
import { readFileSync, writeFileSync } from "node:fs";
import { partNames } from "./proofs/parts.mjs";

export const recordsPath = "tools/proofs/records.json";
const recordsUrl = new URL(`../${recordsPath}`, import.meta.url);

/** Returns `{ commit, date, seed, seconds, elapsedSeconds, result }` by the name of the part. */
export const readRecords = () => JSON.parse(readFileSync(recordsUrl, "utf8"));

export function writeRecord(name, record) {
  const records = { ...readRecords(), [name]: record };
  const ordered = Object.fromEntries(partNames.map((part) => [part, records[part]]));
  writeFileSync(recordsUrl, `${JSON.stringify(ordered, null, 2)}\n`);
}

/** Returns the parts that have never run, or whose latest run did not pass or has a commit that is not recent enough. */
export const findUnprovenParts = (records, isRecentEnough) =>
  partNames.filter((name) => records[name]?.result !== "passed" || !isRecentEnough(records[name].commit));

/** Sorts parts: first those that have never run, then those that failed, and then the others, each by their age. */
export function oldestFirst(names, records) {
  const passed = (name) => Number(records[name]?.result === "passed");
  const date = (name) => records[name]?.date ?? "";
  return names.toSorted((a, b) => passed(a) - passed(b) || date(a).localeCompare(date(b)));
}

/** Estimates how long a part takes with `--seconds`. Its tests of fixed size come on top of that time. */
export function estimateSeconds(record, seconds) {
  return seconds + (record?.result === "passed" ? Math.max(0, record.elapsedSeconds - record.seconds) : 300);
}

/** Says which part has waited longest, and how to run it. */
export function describeOldestProof(records = readRecords()) {
  const [name] = oldestFirst(partNames, records);
  const record = records[name];
  const state = record ? `${record.result} on ${record.date.slice(0, 10)} at ${record.commit}` : "has no recorded run";
  return `The next proof is "${name}", which ${state}. To run it: npm run prove -- --oldest --minutes 35`;
}
