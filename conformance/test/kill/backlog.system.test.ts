// A backlog of ten times the memory limit, on one real server.
import { beforeEach, expect, test } from "vitest";
import { cleanUpFromHere } from "../../../server/test/clean-up.js";
import { temporaryDirectory } from "../../../server/test/harness.js";
import { allocatedBytes, residentBytes, startProcess } from "../../../server/test/process.js";
import { withoutSearch } from "../../../server/test/small-files.js";
import { proving, scaled } from "../../../tools/scale.js";
import { verified } from "./aimed.js";
import { addBacklog, backlogBytes, backlogFlags, backlogJobs, drainBacklog } from "./backlog.js";

beforeEach(cleanUpFromHere);

test.each(scaled(["segments"], ["segments", "level"]))(
  "a backlog of ten times --max-memory is accepted, survives kill -9 and drains in order (--raft-store %s)",
  async (store) => {
    const dir = temporaryDirectory();
    const flags = {
      ...backlogFlags,
      "raft-store": store,
      ...(proving ? { "log-segment-size": "16MiB" } : withoutSearch),
    };
    let server = await startProcess(dir, flags);
    const crash = async (more = {}): Promise<void> => {
      await server.signal("SIGKILL");
      server = await startProcess(dir, { ...flags, ...more });
    };
    await addBacklog(server.url);
    // The small backlog of an ordinary run is about as large as an idle process.
    if (proving) expect(residentBytes(server)).toBeLessThan(backlogBytes);
    await crash();
    if (!proving) return await drainBacklog(server.url);

    const half = Math.floor(backlogJobs / 2);
    await drainBacklog(server.url, 0, half);
    expect(residentBytes(server)).toBeLessThan(backlogBytes);
    await crash({ retention: "1s" });
    await drainBacklog(server.url, half);
    await expect.poll(() => allocatedBytes(dir), { interval: 1000, timeout: 300_000 }).toBeLessThan(backlogBytes / 4);
    await server.signal("SIGKILL");
    await verified(dir);
  },
  600_000,
);
