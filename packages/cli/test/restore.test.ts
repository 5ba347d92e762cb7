import { expect, test } from "vitest";
import { fakeCli } from "./support/fake-server.js";

const { server, corvo, calls } = fakeCli();

test("a backup replaces a server's content only after a question, or with --yes", async () => {
  const files = { "all.backup": "CORVOSEG" };
  server.on("POST /api/v1/admin/restore", 200, { status: "ok", live_jobs: 2, finished_jobs: 1 });
  expect(await corvo("restore all.backup", { files })).toMatchObject({
    code: 2,
    out: "",
    err: expect.stringContaining("This needs confirmation, but prompts are not available\nhint:  pass --yes"),
  });
  expect(await corvo("restore all.backup", { files, tty: true, typed: "" })).toMatchObject({ code: 1 });
  for (const flags of [
    "--yes --state dead",
    "--yes --namespace acme",
    "--data-dir data --state dead",
    "--yes --accept-inconsistent",
  ])
    expect(await corvo(`restore all.backup ${flags}`, { files })).toMatchObject({ code: 2 });
  expect(calls()).toEqual([]);
  expect(await corvo("restore all.backup --yes", { files })).toMatchObject({ code: 0, asked: [] });
  expect(await corvo("restore all.backup", { files, tty: true, typed: "y" })).toMatchObject({ code: 0 });
  expect(calls()).toHaveLength(2);
});

test("jobs as JSON: finished ones are left out unless they are asked for", async () => {
  const files = { "jobs.json": '{"jobs":[]}' };
  const path = "POST /api/v1/admin/restore?state=";
  server.on(`${path}pending%2Cactive%2Cretrying%2Cscheduled%2Cheld%2Cwaiting%2Crolling_back%2Cparked`, 200, {
    status: "ok",
    restored_jobs: 2,
    skipped_jobs: 3,
  });
  expect(await corvo("restore jobs.json", { files })).toMatchObject({
    code: 0,
    out: "Restored: 2 jobs added; 3 in other states left out\n",
  });
  server.on(`${path}dead`, 200, { status: "ok", restored_jobs: 1, skipped_jobs: 0 });
  expect((await corvo("restore jobs.json --state dead", { files })).out).toBe("Restored: 1 job added\n");
  server.on(`${path}held`, 200, { status: "ok", restored_jobs: 1, warnings: ["jobs[0]: held"] });
  expect((await corvo("restore jobs.json --state held", { files })).err).toContain("jobs[0]: held");
  server.on(`${path}dead&skip_workflows=true`, 200, { status: "ok", restored_jobs: 1, skipped_workflow_jobs: 2 });
  expect((await corvo("restore jobs.json --state dead --skip-workflows", { files })).out).toBe(
    "Restored: 1 job added; 2 in workflows left out\n",
  );
  server.on(`${path}dead&validate_only=true`, 200, { status: "ok", restored_jobs: 1, skipped_jobs: 2 });
  expect((await corvo("restore jobs.json --state dead --dry-run", { files })).out).toContain(
    "2 in other states left out",
  );
  expect(await corvo("restore jobs.json --state daed", { files })).toMatchObject({ code: 2 });
});

test("an archive is neither made nor restored for one namespace", async () => {
  const around = { env: { CORVO_NAMESPACE: "acme" }, files: { "all.backup": "CORVOSEG" } };
  const refusal = { code: 2, err: expect.stringContaining("or --namespace default to back up everything") };
  expect(await corvo("backup create - --namespace acme")).toMatchObject(refusal);
  expect(await corvo("backup create -", around)).toMatchObject(refusal);
  expect(await corvo("restore all.backup --yes", around)).toMatchObject({ code: 2 });
  expect(calls()).toEqual([]);
  server.on("GET /api/v1/admin/backup", 200, "{}");
  for (const flags of ["--namespace default", "--format json"])
    expect(await corvo(`backup create - ${flags}`, around)).toMatchObject({ code: 0 });
  // Each backup is followed by a request for the status.
  const namespaces = server.seen.map(({ headers }) => headers["x-corvo-namespace"]);
  expect(namespaces).toEqual(["default", "default", "acme", "acme"]);
});
