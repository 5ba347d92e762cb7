import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Replica } from "@corvo/replica";
import { afterEach, expect, it, vi } from "vitest";
import { IncomingBackup } from "../src/backup/restore.js";
import { restoreDirectory } from "../src/index.js";
import { serve, serveInRealTime, type TestServer, temporaryDirectory } from "./harness.js";
import { withoutSearch } from "./small-files.js";

afterEach(() => void vi.restoreAllMocks());

async function withBackup(start = serve): Promise<TestServer & { backup: string }> {
  const server = await start(withoutSearch);
  await server.rest.add("q");
  return { ...server, backup: (await server.rest.get("admin/backup")).text };
}

const fenceOf = async ({ rest }: TestServer): Promise<number> => (await rest.take("q", 60)).fence;

it("each restore of a backup continues above the fences of the earlier ones, online and offline", async () => {
  // Fences after a restore come from the time, and an offline restore reads the system's clock.
  const server = await withBackup(serveInRealTime);
  const fences = [await fenceOf(server)];
  for (let i = 0; i < 2; i++) {
    await server.rest.post("admin/restore", server.backup);
    fences.push(await fenceOf(server));
  }
  await server.stop();
  const file = join(temporaryDirectory(), "backup");
  writeFileSync(file, server.backup);
  for (const shards of [1, 2]) {
    const dir = temporaryDirectory();
    await restoreDirectory(file, dir, { shards });
    const offline = await serve({ "raft-shards": String(shards), ...withoutSearch }, dir);
    const { job_id, fence } = await offline.rest.take("q", 60);
    expect((await offline.rest.post(`ack/${job_id}`, { fence: fences.at(-1) })).status).not.toBe(200);
    expect((await offline.rest.post(`ack/${job_id}`, { fence })).status).toBe(200);
    fences.push(fence);
    await offline.stop();
  }
  expect(fences).toEqual([...new Set(fences)].sort((a, b) => a - b));
});

it("an online restore continues above the server's fences even if they are ahead of the clock", async () => {
  const first = await withBackup();
  await first.stop();
  const [file, dir] = [join(temporaryDirectory(), "backup"), temporaryDirectory()];
  writeFileSync(file, first.backup);
  await restoreDirectory(file, dir, { positionFloor: 2 ** 52 });
  const server = await serve(withoutSearch, dir);
  const before = await fenceOf(server);
  await server.rest.post("admin/restore", first.backup);
  expect(await fenceOf(server)).toBeGreaterThan(before);
  await server.stop();
});

it.each([
  ["a node has joined", "a running cluster of several nodes"],
  ["its fences are used", "workers fetched too many jobs"],
])("a restore is refused if %s since its upload began", async (what, error) => {
  const { rest, backup, stop } = await withBackup();
  const later = await rest.add("later");
  const begun = vi.spyOn(IncomingBackup, "begin");
  const { close } = Replica.prototype;
  const closing = vi.spyOn(Replica.prototype, "close").mockImplementation(function (this: Replica, refusal) {
    closing.mockRestore();
    if (what === "a node has joined")
      vi.spyOn(begun.mock.calls[0][0].shards[0], "membership", "get").mockReturnValue({ hasPeers: true } as never);
    else vi.spyOn(this.engine, "lastPosition", "get").mockReturnValue(2 ** 53);
    return close.call(this, refusal);
  });
  const { json } = await rest.post("admin/restore", backup);
  vi.restoreAllMocks();
  expect(json.error).toContain(error);
  expect((await rest.job(later)).state).toBe("pending");
  await rest.add("later");
  await stop();
});
