import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { serve, type TestServer } from "../../../server/test/harness.js";

const corvo = fileURLToPath(new URL("../../cli/bin/corvo.mjs", import.meta.url));

/** A server with jobs in every state, and the address of its pages. */
export async function serveDemo(flags: Record<string, string> = {}): Promise<TestServer & { ui: string }> {
  const server = await serve(flags);
  await promisify(execFile)(process.execPath, [corvo, "seed", "demo"], {
    env: { ...process.env, CORVO_SERVER: server.url },
  });
  return { ...server, ui: `${server.url}/ui/` };
}
