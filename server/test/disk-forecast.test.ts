// An operator learns that the disk will be full tomorrow, and prevents it.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { runCli, wellMachine } from "../../packages/cli/test/support/run-cli.js";
import { fillDisk, pretendSmallDisk } from "./filling-disk.js";
import { serve, type TestServer, temporaryDirectory } from "./harness.js";
import { withoutSearch } from "./small-files.js";

const secondsLeft = async ({ rest }: TestServer) =>
  /\ncorvo_disk_full_in_seconds (.*)/.exec((await rest.get("metrics")).text)![1];
const corvo = async ({ url, clock }: TestServer, ...args: string[]) =>
  (await runCli(args, { ...wellMachine, nowMs: () => clock.nowMs(), env: { CORVO_SERVER: url } })).out;

test("the forecast survives a restart, and a shorter retention ends it", async () => {
  pretendSmallDisk();
  const dir = temporaryDirectory();
  const flags = { ...withoutSearch, "raft-shards": "2" };
  const first = await serve(flags, dir);
  expect(await secondsLeft(first)).toBe("+Inf");
  await fillDisk(first, first.rest.with({ "x-corvo-namespace": "shop" }));
  await first.stop();

  const server = await serve(flags, dir);
  expect(Number(await secondsLeft(server)) / 86_400).toBeCloseTo(0.9, 1);
  expect(await corvo(server, "doctor")).toMatch(/warn +disk .* will be full in about 2\dh.*finished jobs/s);
  await corvo(server, "retention", "set", "videos", "--cancelled", "12h", "--namespace", "shop", "--yes");
  await server.advance(10_000);
  expect(await secondsLeft(server)).toBe("+Inf");
  expect(await corvo(server, "doctor")).not.toContain("will be full");
  await server.stop();

  writeFileSync(join(dir, "disk-growth"), '{"measurements":99,"totals":{},"arrivals":{}}');
  expect(await secondsLeft(await serve(flags, dir))).toBe("+Inf");
});
