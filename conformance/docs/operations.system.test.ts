// Follows the pages on production and backups, with real processes. Unlike other pages, they start their own servers.
// The second page continues with the server that the first has set up.
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "vitest";
import { temporaryDirectory } from "../../server/test/harness.js";
import { asRealProcess, installCorvo } from "../corvo-command.js";
import { freePort } from "../test/cluster/nodes.js";
import { readPage } from "./pages.js";
import { Terminal } from "./terminal.js";

/** The pages' hidden blocks call this with a data directory, where the reader stops the service. */
const stopServer = `stop_server() {
  kill "$(cat "$1.pid")"
  tail --pid="$(cat "$1.pid")" --sleep-interval=0.1 -f /dev/null
}`;
const notingProcess = (commands: string): string =>
  commands.replace(/^corvo server --data-dir (\S+)/, (start, directory) => `echo $$ > ${directory}.pid; exec ${start}`);

test("an operator sets up a server, loses its data, rehearses a restore and undeletes jobs", {
  timeout: 300_000,
}, async () => {
  const folder = temporaryDirectory();
  mkdirSync(join(folder, "var/lib"), { recursive: true });
  await installCorvo(join(folder, "corvo"));
  const [port, drillPort] = [await freePort(), await freePort()];
  const terminal = new Terminal("docs/operations", folder, {
    ...asRealProcess,
    PATH: `${folder}:${process.env.PATH}`,
    XDG_CONFIG_HOME: folder,
    XDG_STATE_HOME: folder,
    CORVO_BIND: `localhost:${port}`,
  });
  const local = (text: string): string =>
    text
      .replaceAll(/\/(etc|var\/lib|mnt\/backup)\/corvo/g, `${folder}$&`)
      .replaceAll(/(localhost|new\.example\.com):8080/g, `localhost:${port}`)
      .replaceAll("localhost:8081", `localhost:${drillPort}`);
  for (const page of ["production", "backup-and-restore"])
    for (const block of readPage(`docs/operations/${page}.md`).blocks) {
      const output = block.output && local(block.output);
      await terminal.run({ ...block, output }, `${stopServer}\n${notingProcess(local(block.code))}`);
    }
});
