// Shows that the checks after a kill can fail, by giving them a data directory with a planted loss or change.
import { cpSync } from "node:fs";
import { expect, test } from "vitest";
import { temporaryDirectory } from "../../../server/test/harness.js";
import { withoutSearch } from "../../../server/test/small-files.js";
import { seedOr } from "../../../tools/scale.js";
import { living } from "./aimed.js";
import { crash, examineDirectory } from "./crashes.js";
import { History } from "./history.js";
import { payloadOf, queues } from "./load.js";
import { generator } from "./random.js";

test("the checks notice lost jobs when the server gets an old copy of its data", async () => {
  const [dir, old, history] = [temporaryDirectory(), temporaryDirectory(), new History()];
  expect(await examineDirectory(dir, history)).toEqual([]);
  cpSync(dir, old, { recursive: true });
  await crash(dir, history, generator(seedOr(2026)));
  expect(await examineDirectory(old, history)).toContainEqual(expect.stringMatching(/^durability: .* is lost$/));
});

test("the checks notice a changed character in a large payload", async () => {
  const [dir, history] = [temporaryDirectory(), new History()];
  const { text, ...others } = payloadOf(history.namespace, "one-2", 2);
  const payload = { ...others, text: `${text.slice(0, -1)}!` };
  const id = await living(dir, withoutSearch, ({ rest }) => rest.add(queues.longLived, { payload }));
  history.enqueued("one-2", 2, id);
  expect(await examineDirectory(dir, history)).toEqual([
    expect.stringContaining(`integrity: the payload of ${id} has`),
  ]);
});
