// Replays every transcript on an engine that restarts from a snapshot before each log entry. That finds state which a
// snapshot leaves out, but it costs much more than the transcripts themselves.
import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { Transcript } from "./transcript.js";

const folder = new URL("transcripts/", import.meta.url);

test.each(readdirSync(folder).sort())("restarts do not change the outcome of the transcript %s", async (file) => {
  const transcript = new Transcript();
  transcript.bench.keepLog = true;
  transcript.run(readFileSync(new URL(file, folder), "utf8"));
  expect(await transcript.bench.differsAfterRestart()).toBeUndefined();
});
