// What a rise of the engine level does to the jobs that do not name the limits of their queue.
import { expect, test } from "vitest";
import { Bench } from "./kit.js";
import { Transcript } from "./transcript.js";
import { epochMs } from "./transcript-show.js";

test("the jobs that run or wait when the level rises count from then on", async () => {
  const bench = Object.assign(new Bench({}, epochMs), { level: 1, keepLog: true });
  const transcript = new Transcript(bench);
  const started = (line: string) => transcript.run(line).match(/\b[A-Z](?= attempt)/g) ?? [];
  transcript.run("put-limit vendor queues=calls concurrency=1");
  transcript.run("enqueue-batch calls calls calls:group=g calls");
  transcript.run("enqueue queue=calls use=vendor/acme group=g");
  expect(started("fetch-batch queue=calls count=2")).toEqual(["A", "C"]);
  transcript.run("release C");

  bench.level = 2;
  expect(started("fetch-batch queue=calls count=9")).toEqual(["E"]);
  transcript.run("ack A");
  expect(started("fetch-batch queue=calls count=9")).toHaveLength(1);
  expect(await bench.differsAfterRestart()).toBeUndefined();
});
