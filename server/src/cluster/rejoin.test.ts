// Tests which files a damaged node sets aside, and when it is not allowed to rejoin.

import { mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ManualClock } from "@corvo/protocol";
import { expect, test, vi } from "vitest";
import { readmit } from "./readmit.js";
import { rejoinsTooOften, setAside } from "./rejoin.js";

const clock = new ManualClock();

test("damaged data are set aside, without what belongs to the node, the disk or the user", async () => {
  const dir = mkdtempSync(join(tmpdir(), "corvo-rejoin-"));
  try {
    const staying = ["before-20260101T000000000Z", "cluster.json", "cluster.json.copy", "lock", "lost+found", "tls"];
    for (const name of [...staying, "identity", "log", "snapshots"]) mkdirSync(join(dir, name));
    const target = await setAside(dir, clock.nowMs());
    expect(readdirSync(target).sort()).toEqual(["identity", "log", "snapshots"]);
    expect(readdirSync(dir).filter((name) => join(dir, name) !== target)).toEqual(staying);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test("a node does not rejoin a third time within an hour", () => {
  const now = clock.nowMs();
  expect([[now], [now, now], [now, now - 7_200_000]].map((rejoinedMs) => rejoinsTooOften({ rejoinedMs }, now))).toEqual(
    [false, true, false],
  );
});

test("a node of another cluster does not decide about a damaged member", async () => {
  let serve: (stream: unknown) => void = () => {};
  const rejoin = vi.fn(async () => undefined);
  readmit({ on: (_, handler) => (serve = handler as typeof serve) }, "a", { rejoin, leader: undefined }, () => {});
  const ask = (clusterId: string) =>
    new Promise((resolve) => {
      const node = { id: 2, name: "b", peerAddress: "b:9000", clientUrl: "", version: "1", engineLevelMax: 1 };
      const body = Buffer.from(JSON.stringify({ clusterId, former: 1, member: node }));
      const none = () => {};
      const end = (text: string) => resolve(JSON.parse(text));
      serve({
        on: none,
        once: none,
        off: none,
        respond: none,
        destroy: none,
        end,
        [Symbol.asyncIterator]: () => [body].values(),
      });
    });
  expect(await ask("b")).toMatchObject({ accepted: false, reason: expect.stringContaining("another cluster") });
  expect(rejoin).not.toHaveBeenCalled();
  expect(await ask("a")).toMatchObject({ accepted: true });
});
