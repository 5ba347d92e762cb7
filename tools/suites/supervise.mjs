// Runs a Node program until it exits or is stopped, and then removes whatever it has left behind. A test that is killed
// cannot clean up, so the program gets its own temporary folder, which identifies its processes, mounts and networks.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, existsSync, mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { root } from "../lib.mjs";

/** Resolves with whether the program succeeded. `signal` stops it, and `onLine` gets each line of its output. */
export async function supervise(args, { env, signal, onLine, onMessage }) {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "proof-")));
  chmodSync(folder, 0o1777); // PostgreSQL and nginx run as other users.
  const child = spawn(process.execPath, args, {
    cwd: root,
    env: { ...process.env, ...env, TMPDIR: folder },
    stdio: ["ignore", "pipe", "pipe", "ipc"],
    detached: true,
  });
  const outputs = [child.stdout, child.stderr];
  for (const input of outputs) createInterface({ input }).on("line", onLine);
  child.on("message", onMessage);
  const stop = () => killProcesses(child.pid, folder);
  signal.addEventListener("abort", stop);
  const closed = once(child, "close");
  const [code] = await once(child, "exit");
  signal.removeEventListener("abort", stop);
  stop();
  // A process that we could not find may still hold the pipes open.
  const giveUp = setTimeout(() => outputs.map((output) => output.destroy()), 5000);
  await closed;
  clearTimeout(giveUp);
  removeNetworks(folder);
  removeMounts(folder);
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  return code === 0;
}

const list = (folder) => (existsSync(folder) ? readdirSync(folder) : []);

/** Reads a file that only Linux has, and that can disappear at any moment. */
function readKernelFile(path) {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

function sendSignal(pid, name) {
  try {
    process.kill(pid, name);
  } catch {
    // The process has already exited.
  }
}

/**
 * Kills a process group. On Linux, it also kills the processes that have inherited `folder`, and all descendants.
 * They are frozen first, so that none of them starts another process during the search.
 */
function killProcesses(group, folder) {
  const found = new Set();
  for (let before = -1; found.size > before;) {
    before = found.size;
    for (const pid of list("/proc").map(Number).filter(Number.isInteger)) {
      const [, parent, ownGroup] = readKernelFile(`/proc/${pid}/stat`).replace(/.*\) /s, "").split(" ").map(Number);
      if (
        ownGroup === group ||
        found.has(parent) ||
        readKernelFile(`/proc/${pid}/environ`).includes(`TMPDIR=${folder}`)
      ) {
        sendSignal(pid, "SIGSTOP");
        found.add(pid);
      }
    }
  }
  for (const pid of [-group, ...found]) sendSignal(pid, "SIGKILL");
}

/** Removes the bridges and network namespaces that conformance/test/cluster/machines.ts has created for `folder`. */
function removeNetworks(folder) {
  for (const bridge of list("/sys/class/net")) {
    if (!readKernelFile(`/sys/class/net/${bridge}/ifalias`).startsWith(`${folder}/`)) continue;
    for (const name of list("/run/netns"))
      if (name.startsWith(`${bridge}-`)) execFileSync("ip", ["netns", "del", name]);
    execFileSync("ip", ["link", "del", bridge]);
  }
}

function removeMounts(folder) {
  for (const [, path] of [...readKernelFile("/proc/mounts").matchAll(/^\S+ (\S+)/gm)].reverse())
    if (path.startsWith(`${folder}/`)) execFileSync("umount", ["--lazy", path]);
}
