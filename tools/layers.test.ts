// Checks what the lower layers call. tools/lint-imports.mjs checks what they import.
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";

/** The packages below the server in ARCHITECTURE.md, without the transport, whose task is to use the network. */
const simulatedPackages = ["protocol", "storage", "identity", "engine", "raft", "replica", "view"];

/** Banned below layer 4, except in the implementations of the platform interfaces. */
const platformCalls =
  /\b(Date\.now|new Date\(\)|Math\.random|performance\.now|setTimeout|setInterval|setImmediate|process\.nextTick|crypto\.|randomBytes)\b/;
const platformImports = /from "node:(fs|crypto|net|http|http2|child_process|worker_threads|os|timers|dns)[^"]*"/;
const platformFiles: Record<string, string> = {
  "packages/storage/src/disk/node-disk.ts": "implements Disk",
  "packages/storage/src/disk/directory-lock.ts": "locks a directory",
  "packages/storage/src/log/level-log.ts": "LevelDB accesses the disk itself",
  "packages/raft/src/peers/tls-link.ts": "implements a connection of Links",
  "packages/raft/src/peers/tls-links.ts": "implements Links",
  "packages/protocol/src/request-id.ts": "hashes requests",
  "packages/protocol/src/hash-parts.ts": "hashes the cause of a job",
  "packages/protocol/src/clock.ts": "implements Clock",
  "packages/view/src/view.ts": "creates the view's directory",
  "packages/view/src/thread.ts": "starts the view's threads",
  "packages/view/src/payload-channel.ts": "connects the view's threads to the main thread",
  "packages/protocol/src/webhook-signature.ts": "HMAC-SHA-256 of a request",
  "packages/view/src/exit-gate.ts": "lets the exit of the process wait for the view's threads",
  "packages/view/src/files.ts": "lists and deletes the files of SQLite",
  "packages/view/src/worker.ts": "runs in the view's thread",
  "packages/view/src/idle-indexer.ts": "runs in the view's thread",
  "packages/view/src/readers.ts": "lets other work run between two answers of the view's threads",
  "packages/view/src/tags.ts": "SHA-256 of long tags",
};

const root = fileURLToPath(new URL("..", import.meta.url));

function* files(directory: string): Generator<string> {
  for (const name of readdirSync(directory)) {
    if (name === "node_modules" || name === "dist" || name === "testdata") continue;
    const path = join(directory, name);
    if (statSync(path).isDirectory()) yield* files(path);
    else if (/\.tsx?$/.test(name)) yield path;
  }
}

test("code below layer 4 reaches the platform only through Clock, Random, Disk and Network", () => {
  const faults: string[] = [];
  for (const owner of simulatedPackages) {
    for (const file of files(join(root, "packages", owner, "src"))) {
      const name = relative(root, file);
      if (/\.test\.ts$/.test(file) || name in platformFiles) continue;
      for (const [at, line] of readFileSync(file, "utf8").split("\n").entries()) {
        const code = line.replace(/\/\/.*$/, "").replace(/^\s*\*.*$/, "");
        if (platformCalls.test(code) || platformImports.test(code))
          faults.push(`${name}:${at + 1}: ${code.trim()} is banned here; use a Clock, Random, Disk or Network`);
      }
    }
  }
  expect(faults).toEqual([]);
});

/** Reads of the real time, and real timers. The idle timeout of a socket (`socket.setTimeout`) belongs to Node. */
const realTime =
  /\b(Date\.now|new Date\(\)|performance\.now|process\.hrtime|AbortSignal\.timeout|systemClock)|(?<![.\w])set(Timeout|Interval)\b/;

/** The files that may use the real time although the server was given another clock, and why. */
const realTimeFiles: Record<string, string> = {
  "server/src/cluster/log-end.ts": "the time of the machine's boot follows from its real clock and its uptime",
  "server/src/config/options.ts": "chooses the default clock",
  "server/src/backup/continuous/upload-worker.ts": "limits the time of real uploads, in its own thread",
  "packages/transport/src/port.ts": "chooses the default clock",
  "packages/transport/src/rest/handler.ts": "chooses the default clock",
  "packages/transport/src/listener.ts": "chooses the default clock, and watches real sockets while it closes",
  "packages/transport/src/limits/turn.ts": "shares the real event loop",
  "packages/transport/src/limits/shared-turns.ts": "shares the real event loop",
  "packages/transport/src/http2/session-input.ts": "shares the real event loop",
  "server/src/features/events/event-hub.ts": "shares the real event loop",
  "server/src/app/restart.ts": "waits until clients have noticed that their connections are closed",
  "server/src/app/run-server.ts": "handles the signals of the process",
  "server/src/util/log.ts": "writes the log of the process",
  "server/src/monitoring/profiling/profile.ts": "profiles the process",
  "server/src/monitoring/profiling/pprof.ts": "profiles the process",
  "server/src/backup/restore-parts.ts": "also runs without a server, in `corvo restore`",
  "server/src/backup/restore-warnings.ts": "also runs without a server, in `corvo restore`",
  "server/src/backup/continuous/commands.ts": "runs without a server",
  "server/src/backup/recover-cluster.ts": "runs without a server",
  "server/src/backup/undelete/undelete.ts": "runs without a server",
  "server/src/features/webhooks/names.ts": "runs in the thread that sends webhooks",
  "packages/view/src/worker.ts": "runs in the search index's threads",
  "packages/view/src/idle-indexer.ts": "runs in the search index's threads",
  "packages/view/src/exit-gate.ts": "blocks while the process exits",
  "packages/transport/src/rest/docs.ts": "contains a script for the browser",
};

test("the server, the transport and the search index take their time from the injected clock", () => {
  const uses = ["server", "packages/transport", "packages/view"]
    .flatMap((owner) => [...files(join(root, owner, "src"))])
    .filter((file) => !file.endsWith(".test.ts"))
    .flatMap((file) =>
      readFileSync(file, "utf8")
        .split("\n")
        .map((line, at) => ({ name: relative(root, file), line: at + 1, code: line.trim() }))
        .filter(({ code }) => !/^(\/\/|\/?\*)/.test(code) && realTime.test(code)),
    );
  const faults = uses
    .filter(({ name }) => !(name in realTimeFiles))
    .map(({ name, line, code }) => `${name}:${line}: ${code} uses the real time; use the injected Clock`);
  expect(faults).toEqual([]);
  const unneeded = Object.keys(realTimeFiles).filter((file) => !uses.some(({ name }) => name === file));
  expect(unneeded, "exceptions that are no longer needed").toEqual([]);
});

const tableLookup = /\b(sequences\.get|queues\.find|entities\.(?:find|all))\(/g;

test("the engine finds what belongs to a tenant through core/resolve.ts", () => {
  expect("s.entities.find(1, 0, s.sequences.get(1), s.queues.find(".match(tableLookup)).toHaveLength(3);
  const faults: string[] = [];
  for (const file of files(join(root, "packages/engine/src"))) {
    const name = relative(join(root, "packages/engine/src"), file);
    if (/^core\/|\.test\.ts$/.test(name)) continue;
    const text = readFileSync(file, "utf8");
    for (const found of text.matchAll(tableLookup))
      faults.push(`${name}:${text.slice(0, found.index).split("\n").length}: ${found[0]} finds rows of other tenants`);
  }
  expect(faults).toEqual([]);
});
