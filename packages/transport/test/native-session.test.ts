import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, it } from "vitest";

const program = fileURLToPath(new URL("unfinished-trailers.ts", import.meta.url));

it("survives clients that leave in the middle of trailers", { timeout: 120_000 }, async () => {
  const run = promisify(execFile)(process.execPath, ["--expose-gc", "--import", "tsx", program]);
  await expect(run).resolves.toMatchObject({ stdout: "ended 40 sessions\n" });
});
