import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { cleanUps } from "../../server/test/clean-up.js";
import { temporaryDirectory } from "../../server/test/harness.js";
import { freePort } from "../test/cluster/nodes.js";

/** Starts an empty Redis that runs until the end of the test file, and returns its port. */
export async function serveRedis(program: string): Promise<number> {
  const port = await freePort();
  const options = ["--port", String(port), "--bind", "127.0.0.1", "--save", "", "--dir", temporaryDirectory()];
  const redis = spawn(program, options, { stdio: ["ignore", "pipe", "inherit"] });
  const exited = once(redis, "exit");
  cleanUps.push(async () => {
    redis.kill("SIGKILL");
    await exited;
  });
  for await (const line of createInterface(redis.stdout)) if (line.includes("Ready to accept connections")) break;
  redis.stdout.resume();
  return port;
}
