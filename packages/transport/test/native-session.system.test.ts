import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { scaled } from "../../../tools/scale.js";

const program = fileURLToPath(new URL("unfinished-trailers.ts", import.meta.url));
const loader = new URL("../../../tools/typescript-loader.mjs", import.meta.url).href;
const rounds = scaled(3, 50);

it("survives clients that leave in the middle of trailers, and closes their sockets although they read nothing", async () => {
  const run = promisify(execFile)(process.execPath, ["--expose-gc", "--import", loader, program, String(rounds)]);
  await expect(run).resolves.toMatchObject({ stdout: `ended ${2 * rounds} sessions\n` });
});
