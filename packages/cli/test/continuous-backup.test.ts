import * as server from "@corvo/server";
import { expect, test } from "vitest";
import { backupKey } from "../../../server/test/backup-bucket.js";
import { serve, temporaryDirectory } from "../../../server/test/harness.js";
import { withoutSearch } from "../../../server/test/small-files.js";
import { runCli, type Surroundings } from "./support/run-cli.js";

const corvo = (line: string, around?: Surroundings) =>
  runCli(line.split(" "), { env: { CORVO_BACKUP_KEY: backupKey }, load: { backups: async () => server }, ...around });

test.each([
  ["restore s3://acme", "add --data-dir"],
  ["restore s3://acme --data-dir new --at 2027-01-05T14:03:00", "add a time zone"],
  ["restore s3://acme --data-dir new --raft-shards 2", "cannot be used with a continuous backup"],
  ["restore corvo.backup --at 2027-01-05T14:03:00Z", "only be used with a continuous backup"],
  ["undelete s3://acme", "add --since"],
  ["undelete s3://acme --since 1h --until 2h", "earlier than --since"],
  ["undelete corvo.backup --since 1h", "need a continuous backup"],
  ["backup list /mnt/backup", "file:///ABSOLUTE/PATH"],
])("corvo %s is a usage error", async (line, message) => {
  expect(await corvo(line)).toMatchObject({ code: 2, err: expect.stringContaining(message) });
});

test("verify does not warn about API keys, because it restores nothing", async () => {
  const url = `file://${temporaryDirectory()}`;
  const live = await serve({ ...withoutSearch, "backup-url": url, "backup-key": backupKey });
  await corvo(`key create ops --role admin --server ${live.url}`);
  await live.advance(15_000);
  await live.stop();
  expect((await corvo(`restore ${url} --data-dir ${temporaryDirectory()}`)).err).toContain('"ops" in "default"');
  expect(await corvo(`verify ${url}`)).toMatchObject({ code: 0, err: "" });
});

test("a backup in a folder is shown, listed and restored to a moment, with a progress bar", async () => {
  const url = `file://${temporaryDirectory()}`;
  const live = await serve({ ...withoutSearch, "backup-url": url, "backup-key": backupKey });
  await live.rest.add("mail");
  await live.advance(15_000);
  expect((await corvo(`cluster status --server ${live.url}`)).out).toContain("the continuous backup is up to date");
  const at = new Date(live.clock.nowMs() - 500).toISOString();
  await live.rest.post("queues/mail/clear");
  await live.stop();
  expect(JSON.parse((await corvo(`backup list ${url} -o json`)).out).periods).toMatchObject([{ end: "stopped" }]);
  const { out, err } = await corvo(`restore ${url} --data-dir ${temporaryDirectory()} --at ${at}`, { tty: true });
  expect(out).toContain(`1 live and 0 finished jobs as of ${at}`);
  expect(err).toContain("restoring ░");
  expect((await corvo(`verify ${url}`)).out).toContain("intact  0 live");
  const wrongKey = await corvo(`verify ${url}`, { env: { CORVO_BACKUP_KEY: "cd".repeat(32) } });
  expect(wrongKey).toMatchObject({ code: 1, err: expect.stringContaining("a different key") });
});
