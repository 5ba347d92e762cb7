// Writes the folder of this build's version. Run it with `npm run record:release`, which protects existing recordings.
import { cpSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { corvoVersion } from "@corvo/protocol/formats";
import { cleanUpFromHere } from "../../server/test/clean-up.js";
import { serve, temporaryDirectory } from "../../server/test/harness.js";
import { Api, describe } from "./api.js";
import { listFormats } from "./listing.js";
import { adminPassword, backupKey, folderOf, layouts, pack, partsOf } from "./recordings.js";
import { fill } from "./scenario.js";

Error.stackTraceLimit = 0; // The backtraces of recorded jobs would otherwise contain this machine's paths.

async function record(layout: string, folder: string): Promise<void> {
  const parts = partsOf(temporaryDirectory());
  mkdirSync(new URL(parts.bucket));
  const flags = { ...layouts[layout], "backup-url": parts.bucket, "backup-key": backupKey };
  const start = (more = {}) =>
    serve({ ...flags, "admin-password": adminPassword, "webhook-allow-private": "true", ...more }, parts.data);

  let server = await start({ "snapshot-threshold": "25" });
  const { paths, ...scenario } = await fill(server, parts.backup);
  await server.advance(1000);
  await server.stop();

  // This server takes no snapshot, so its entries have to be replayed.
  server = await start();
  const api = new Api(server);
  scenario.jobs.afterSnapshot = await api.add("plain");
  await server.advance(1000);
  writeFileSync(parts.backup, await api.download("admin/backup?format=archive"));
  writeFileSync(parts.export, await api.download("admin/backup?format=json"));
  await server.advance(1000);
  const responses = await describe(server, [...paths, `jobs/${scenario.jobs.afterSnapshot}`]);
  await server.idle();
  // A clean stop would take a snapshot, so this packs the files as a crash would leave them.
  pack(parts.root, join(folder, `${layout}.zip`));
  const contents = { flags: layouts[layout], endMs: server.clock.nowMs(), ...scenario, responses };
  writeFileSync(join(folder, `${layout}.json`), `${JSON.stringify(contents, null, 1)}\n`);
  await server.stop();
}

const cleanUp = cleanUpFromHere();
try {
  const folder = temporaryDirectory();
  for (const layout of Object.keys(layouts)) await record(layout, folder);
  writeFileSync(join(folder, "formats.txt"), await listFormats());
  rmSync(folderOf(corvoVersion), { recursive: true, force: true });
  cpSync(folder, folderOf(corvoVersion), { recursive: true });
} finally {
  await cleanUp();
}
