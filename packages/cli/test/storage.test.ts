// Retention and disk usage on the command line, against a real server.
import { beforeAll, expect, test } from "vitest";
import { serve, type TestServer } from "../../../server/test/harness.js";
import { withoutSearch } from "../../../server/test/small-files.js";
import { byteText } from "../src/text/format.js";
import { runCli, shellWords } from "./support/run-cli.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve(withoutSearch);
});

const corvo = (line: string) => runCli(shellWords(line), { env: { CORVO_SERVER: server.url } });

test("a queue's retention is shown with the server's defaults and the disk space of its jobs", async () => {
  await server.rest.add("mail", { payload: "x".repeat(50_000) });
  expect((await corvo("retention set mail --dead 30d")).out).toBe("Retention of queue mail: dead 30d\n");
  expect((await corvo("retention set mail --completed 90m --max-size 10gb --yes")).code).toBe(0);
  expect((await corvo("queue set-text-index mail on")).out).toBe("Queue mail: text index on\n");
  expect((await corvo("retention show mail")).out).toBe(
    [
      "Keep completed jobs: 1h30m",
      "Keep dead jobs:      30d",
      "Keep cancelled jobs: 7d (server default)",
      "Size limit:          10GB",
      "Text index:          on",
      "Unfinished jobs:     48 KiB on disk",
      "Finished jobs:       0 B on disk\n",
    ].join("\n"),
  );
  expect((await corvo("queues -o wide")).out).toMatch(/48 KiB +completed 1h30m, dead 30d, at most 10GB\n/);
  expect((await corvo("status")).out).toMatch(/^Disk: \d+(\.\d)? .iB \(.*unfinished jobs \d\d KiB/m);
});

test("a change that can delete jobs needs confirmation, and other changes do not", async () => {
  await server.rest.add("kept");
  const asked = async (line: string) => /Delete (.*) in queue kept\?/.exec((await corvo(`retention ${line}`)).err)?.[1];
  expect(await asked("set kept --completed 0s --dead 8d --max-size 1GB")).toBe(
    "completed jobs older than 0s and the oldest finished jobs beyond 1GB",
  );
  expect((await server.rest.get("queues/kept")).json.retention).toBeUndefined();
  expect(await asked("set kept --dead 8d --max-size none")).toBeUndefined();
  expect(await asked("reset kept")).toBe("dead jobs older than 7d");
  expect((await corvo("retention reset kept --yes")).code).toBe(0);
  expect((await server.rest.get("queues/kept")).json.retention).toBeUndefined();
});

test.each([
  ["retention set q", "pass at least one of"],
  ["retention set q --dead 30", '--dead "30" is not a duration'],
  ["retention set q --max-size 10", '--max-size "10" is not a size'],
  ["queue set-text-index q yes", "use one of: on, off"],
])("corvo %s is a usage error", async (line, message) => {
  expect(await corvo(line)).toMatchObject({ code: 2, err: expect.stringContaining(message) });
});

test("a size of a few MiB keeps a decimal, so that 2 MB is not shown as 1 MiB", () => {
  expect([2_000_000, 2 * 1024 ** 2, 13_000_000].map(byteText)).toEqual(["1.9 MiB", "2 MiB", "12 MiB"]);
});
