// Every SDK returns the intact jobs of a search or a list of IDs, and never lets a damaged job pass for a missing one.
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { environment, folder, prepare } from "../../sdks/python/environment.mjs";
import { damageArchive } from "../../server/test/damage-archive.js";
import { serveInRealTime, temporaryDirectory } from "../../server/test/harness.js";
import { type Block, root } from "../docs/pages.js";
import { goProgram, pythonProgram, typeScriptProgram, writeFile, writeGoModule } from "../docs/programs.js";

const snippet = (code: string): Block => ({ code, language: "", line: 1, mode: "run" });

// The Go compiler can take minutes without a cache.
test("the SDKs get past a damaged job and name it", { timeout: 600_000 }, async () => {
  const { rest, dir, url } = await serveInRealTime();
  const kept = await rest.add("q", { payload: "order" });
  const lost = await rest.add("q", { payload: "<lost>".repeat(500) });
  await rest.get("admin/backup?format=archive");
  damageArchive(dir, "<lost>");
  await rest.get("admin/backup?format=archive");
  await expect.poll(async () => (await rest.post("jobs/search", {})).json.total).toBe(2);
  await prepare();
  const printedIds = async (cwd: string, program: string, ...args: string[]) => {
    const env = { ...process.env, ...environment(), CORVO_SERVER: url };
    return (await promisify(execFile)(program, args, { cwd, env })).stdout.match(/job_\w+/g);
  };
  const expected = [lost, kept, kept, lost, kept, lost];

  const ts = snippet(`
for (const job of await corvo.jobs(["${lost}", "${kept}"], { onDamaged: console.log })) console.log(job.id);
try {
  for await (const job of corvo.search.jobs({ payloadContains: "order" })) console.log(job.id);
} catch (error) { console.log(error.message); }
const found = await corvo.search.fulltext("order");
console.log(found.results[0].id, found.damagedJobIds);
`);
  expect(
    await printedIds(`${root}conformance`, process.execPath, "--input-type=module", "-e", typeScriptProgram(ts)),
  ).toEqual(expected);

  const here = temporaryDirectory();
  const python = snippet(`
for job in await client.jobs(["${lost}", "${kept}"], on_damaged=print): print(job.id)
try:
    async for job in client.search.jobs(corvo.admin.JobFilter(payload_contains="order")): print(job.id)
except corvo.CorvoError as error: print(error)
found = await client.search.fulltext("order")
print(found.results[0].id, found.damaged_job_ids)
`);
  expect(await printedIds(here, `${folder}/bin/python`, "-c", pythonProgram(python))).toEqual(expected);

  const go = snippet(`
jobs, err := client.Jobs(ctx, "${lost}", "${kept}")
fmt.Println(err, jobs[0].ID)
for job, err := range admin.New(client).Search.Jobs(ctx, admin.JobFilter{PayloadContains: new("order")}) { fmt.Println(job.ID, err) }
found, err := admin.New(client).Search.Fulltext(ctx, "order", admin.FulltextOptions{})
fmt.Println(found.Results[0].ID, found.DamagedJobIDs, err)
`);
  writeGoModule(here);
  writeFile(join(here, "main.go"), goProgram(go));
  expect(await printedIds(here, "go", "run", ".")).toEqual(expected);
});
