import { cpSync } from "node:fs";
import { expect, test } from "vitest";
import { cleanUpFromHere } from "../../../server/test/clean-up.js";
import { temporaryDirectory } from "../../../server/test/harness.js";
import { withoutSearch } from "../../../server/test/small-files.js";
import { proving, scaled, scaleVariables, seedOr, seeds } from "../../../tools/scale.js";
import { living } from "./aimed.js";
import { awaitErasure, crash, examineDirectory } from "./crashes.js";
import { History } from "./history.js";
import { payloadOf, queues } from "./load.js";
import { generator } from "./random.js";

const killsPerSeed = scaled(3, 10, 3);

test("after kill -9 at random moments, every acknowledged job is there exactly once", async () => {
  let [kills, jobs] = [0, 0];
  for (const seed of seeds([2026])) {
    const cleanUp = cleanUpFromHere();
    const [dir, history, random] = [temporaryDirectory(), new History(), generator(seed)];
    const again = `${scaleVariables}CORVO_SEED=${seed} npx vitest run conformance/test/kill/kill`;
    const flags = { "raft-store": seed % 3 === 0 ? "level" : "segments" };
    for (let i = 0; i < killsPerSeed; i++) {
      // Some servers live long enough to expire jobs and to compact their segments.
      const afterMs = proving && i % 3 === 2 ? 1000 + random() * 3000 : 0;
      await expect(crash(dir, history, random, { flags, afterMs }), again).resolves.toBeUndefined();
    }
    expect(await examineDirectory(dir, history, flags), again).toEqual([]);
    if (proving) {
      await expect(awaitErasure(dir, history, flags), again).resolves.toBeUndefined();
      expect(await examineDirectory(dir, history, flags), again).toEqual([]);
    }
    kills += killsPerSeed;
    jobs += history.jobs.size;
    await cleanUp();
  }
  if (proving) console.log(`None of ${jobs} acknowledged jobs was lost, doubled or changed by ${kills} kills.`);
});

test("the checks notice lost jobs when the server gets an old copy of its data", async () => {
  const [dir, old, history] = [temporaryDirectory(), temporaryDirectory(), new History()];
  expect(await examineDirectory(dir, history)).toEqual([]);
  cpSync(dir, old, { recursive: true });
  await crash(dir, history, generator(seedOr(2026)));
  expect(await examineDirectory(old, history)).toContainEqual(expect.stringMatching(/^J1: .* is lost$/));
});

test("the checks notice a changed character in a large payload", async () => {
  const [dir, history] = [temporaryDirectory(), new History()];
  const { text, ...others } = payloadOf(history.namespace, "one-2", 2);
  const payload = { ...others, text: `${text.slice(0, -1)}!` };
  const id = await living(dir, withoutSearch, ({ rest }) => rest.add(queues.longLived, { payload }));
  history.enqueued("one-2", 2, id);
  expect(await examineDirectory(dir, history)).toEqual([expect.stringContaining(`J2: the payload of ${id} has`)]);
});
