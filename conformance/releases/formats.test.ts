// Fails if a stored format changes without a new version. "Compatibility" in README.md says what to do then.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { corvoVersion } from "@corvo/protocol/formats";
import { expect, test } from "vitest";
import { additionsWithoutLevel, listFormats, unversionedChanges } from "./listing.js";
import { folderOf, releases } from "./recordings.js";

test("this version has a recording", () => {
  expect(releases(), "run npm run record:release").toContain(corvoVersion);
});

test("formats change only with their version, and grow only with the engine level", async () => {
  const listings = releases().map((release) => readFileSync(join(folderOf(release), "formats.txt"), "utf8"));
  listings.push(await listFormats());
  const changes = listings.slice(1).flatMap((newer, i) => unversionedChanges(listings[i], newer));
  const remedy =
    'if this engine level is unreleased, run npm run record:release -- --overwrite; otherwise see "Compatibility" in conformance/releases/README.md';
  expect(changes, remedy).toEqual([]);
});

test("each command and field that the last release lacks names its engine level", () => {
  const lastRelease = releases().findLast((release) => release !== corvoVersion);
  const listing = readFileSync(join(folderOf(lastRelease), "formats.txt"), "utf8");
  expect(additionsWithoutLevel(listing), "give each the option engine_level").toEqual([]);

  const without = listing.replace(" FAIL=7", "").replace(" 124=unstarted/8", "");
  expect(additionsWithoutLevel(without).sort()).toEqual([
    "corvo.v1.ReleaseRequest.unstarted",
    "corvo.v1.WorkerService.Fail",
  ]);
});

test("each kind of change needs its own version", () => {
  const listing = (level: number, storage: number, column: string, digest: string) =>
    `versions: engineLevel=${level} storage=${storage}\ntable 1: ${column}\nstorage log: ${digest}\n`;
  const since = (newer: string) => unversionedChanges(listing(1, 2, "a", "x"), newer);
  expect(since(listing(1, 2, "a b", "x"))).toEqual(["added table 1: b"]);
  expect(since(listing(1, 3, "a b", "y"))).toEqual(["added table 1: b"]);
  expect(since(listing(2, 2, "a b", "x"))).toEqual([]);
  expect(since(listing(2, 2, "b", "y"))).toEqual(["removed table 1: a", "removed storage log: x"]);
});
