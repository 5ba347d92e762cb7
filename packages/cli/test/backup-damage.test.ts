// The exit code of a backup tells a script whether a more complete backup is possible.
import { expect, test } from "vitest";
import { fakeCli } from "./support/fake-server.js";
import { runCli } from "./support/run-cli.js";

const { server } = fakeCli();

test.each([
  [{ lost_records: 1, lost_job_ids: ["job_1"] }, [], 0, "job_1"],
  [{ damaged_records: 2 }, [], 7, "2 damaged records"],
  [{ damaged_records: 2 }, ["--allow-stale"], 0, "2 damaged records"],
])("a backup of a node with %j and the flags %j exits with %i", async (archive, flags, code, text) => {
  server.on("GET /api/v1/admin/backup", 200, "the data");
  server.on("GET /api/v1/cluster/status", 200, { nodes: [{ self: true, archive }] });
  const result = await runCli(["backup", "create", "-", ...flags], { env: { CORVO_SERVER: server.url } });
  expect(result).toMatchObject({ code, out: "the data", err: expect.stringContaining(text) });
});
