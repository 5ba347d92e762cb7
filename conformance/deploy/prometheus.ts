// Runs a real Prometheus until the end of a test file.
import { spawn } from "node:child_process";
import { once } from "node:events";
import type { TestContext } from "vitest";
import { cleanUps } from "../../server/test/clean-up.js";
import { Rest } from "../../server/test/rest.js";
import { freePort } from "../test/cluster/nodes.js";
import { prometheusProgram } from "./programs.js";

/** Starts Prometheus with the configuration `prometheus.yml` from `folder`. Returns an API client before Prometheus is ready. */
export async function runPrometheus(context: TestContext, folder: string): Promise<Rest> {
  const rest = new Rest(await freePort());
  const args = [
    "--config.file=prometheus.yml",
    "--storage.tsdb.path=data",
    `--web.listen-address=127.0.0.1:${rest.port}`,
  ];
  const child = spawn(await prometheusProgram(context, "prometheus"), [...args, "--log.level=error"], {
    cwd: folder,
    stdio: ["ignore", "ignore", "inherit"],
  });
  const exit = once(child, "exit");
  cleanUps.push(async () => {
    rest.close();
    child.kill("SIGKILL");
    await exit;
  });
  return rest;
}
