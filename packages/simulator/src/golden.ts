// Records and replays golden logs, which detect any change in what the engine does with an existing log.

import { createHash } from "node:crypto";
import { Model } from "./model/model.js";
import { ProgramRunner } from "./program-runner.js";
import { sentBack } from "./sent-back.js";
import type { Step } from "./spec.js";
import { Subject } from "./subject.js";

/** The log of a random program, with the resulting state. */
export interface GoldenLog {
  seed: number;
  stateHash: { low: number; high: number };
  contentDigest: string;
  /** A digest of the bytes that the engine stores: its snapshot, and the records and values in its archive. */
  storedBytes: string;
  /** Each entry's index, and its bytes in base64. */
  entries: [index: number, entry: string][];
}

/** Runs a program and records its log, with some purges. `seed` is only stored with the log. */
export function recordGolden(seed: number, program: readonly Step[]): GoldenLog {
  const player = new ProgramRunner(new Model());
  const subject = new Subject();
  program.forEach((step, at) => {
    const entry = player.entry(step);
    const responses = subject.apply(entry);
    const { effective, places } = sentBack(entry, responses);
    const expected = player.run(effective, places);
    for (const [i, response] of responses.entries())
      if (response !== "again") player.model.adopt(expected[i]!, response);
    if (at % 40 !== 39) return;
    const { index, clockMs } = player.again([]);
    player.model.begin(index, clockMs);
    subject.purge(index, clockMs, { endedBeforeMs: player.model.state.nowMs - 60_000 });
  });
  return goldenLogOf(seed, subject.log);
}

export function goldenLogOf(seed: number, log: Subject["log"]): GoldenLog {
  const entries = log.map(({ index, bytes }): [number, string] => [index, Buffer.from(bytes).toString("base64")]);
  return { seed, ...replayGolden({ entries }), entries };
}

/** Replays a log with the current code, and returns the hashes of the resulting state. */
export function replayGolden({ entries }: Pick<GoldenLog, "entries">): Omit<GoldenLog, "seed" | "entries"> {
  const subject = new Subject();
  for (const [index, entry] of entries)
    subject.applyBytes({ index, clockMs: 0, commands: [] }, Buffer.from(entry, "base64"), 1);
  const { low, high, content } = subject.digest();
  const stored = createHash("sha256");
  for (const chunk of subject.cut().read()) stored.update(chunk);
  for (const { bytes } of [...subject.archive.records, ...subject.archive.values]) stored.update(bytes);
  return { stateHash: { low, high }, contentDigest: String(content), storedBytes: stored.digest("hex") };
}
