// The demo's --lose-disk: deletes the server's data directory, restores it from a continuous backup, and finds what was lost.
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { root } from "../lib.mjs";

export class DiskLoss {
  #key = randomBytes(32).toString("hex");
  #url;
  #killedMs;
  #restoredMs;
  /** The number, job ID and time of acknowledgement of each lost delivery. */
  #lost = [];

  constructor(home) {
    mkdirSync(join(home, "backup"));
    this.#url = pathToFileURL(join(home, "backup")).href;
  }

  get serverFlags() {
    return ["--backup-url", this.#url, "--backup-key", this.#key];
  }

  async destroyAndRestore(nodes) {
    const node = await nodes.killLeader();
    this.#killedMs = Date.now();
    rmSync(node.dataDir, { recursive: true });
    process.stderr.write("\nKilled the server and deleted its data directory. Restoring it from the backup…\n");
    const args = [join(root, "packages/cli/bin/corvo.mjs"), "restore", this.#url, "--data-dir", node.dataDir];
    const env = { ...process.env, CORVO_BACKUP_KEY: this.#key };
    const { stdout } = await promisify(execFile)(process.execPath, [...args, "--take-over", "-o", "json"], { env });
    this.#restoredMs = Date.parse(JSON.parse(stdout).at);
    await nodes.restart(node);
  }

  /** Notes the acknowledged deliveries whose jobs are not in `found`, and returns their numbers. */
  findLost({ ids, ackedMs }, found) {
    this.#lost = ids.flatMap((id, number) => (found.has(id) ? [] : { number, id, ackedMs: ackedMs[number] }));
    return this.#lost.map(({ number }) => number);
  }

  /** Prints what was lost. Throws if the restore claimed to have one of those deliveries. */
  report(completedTwice) {
    const seconds = ((this.#killedMs - this.#restoredMs) / 1000).toFixed(2);
    const numbers = this.#lost.map(({ number }) => number);
    const which = numbers.length > 0 ? ` (numbers ${asRanges(numbers)}), and the demo sent them again` : "";
    process.stdout.write(
      `The data directory was deleted, and the backup had everything except the last ${seconds} s.\n` +
        `${numbers.length} acknowledged deliveries were lost${which}.\n` +
        `${completedTwice} other jobs lost their completion, and ran again.\n`,
    );
    // The backup rounds its time up to a whole millisecond.
    const early = this.#lost.find(({ ackedMs }) => ackedMs < this.#restoredMs - 1);
    if (early !== undefined) throw new Error(`${early.id} was lost, although it is older than the restored state`);
  }
}

/** Writes ascending numbers like `3-7, 9`. */
function asRanges(numbers) {
  const runs = Map.groupBy(numbers, (number, i) => number - i).values();
  return [...runs].map((run) => (run.length > 1 ? `${run[0]}-${run.at(-1)}` : run[0])).join(", ");
}
