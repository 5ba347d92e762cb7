// `corvo dev` starts a temporary server for development and tests, optionally with sample data.

import type { CommandSpec } from "../core/command.js";
import { exitCodes, Failure, usageFailure } from "../core/failure.js";
import { ConnectionFailure } from "../core/request-errors.js";
import { type Output, printFailure, Session } from "../core/session.js";
import { historyMs, keepBusy, type PastClock, seedHistory } from "../seed/activity.js";
import { seedDemo } from "./seed.js";
import { readFlags } from "./server.js";

/** A server for experiments: only reachable from this machine, and its data is deleted afterwards. */
export const dev: CommandSpec = {
  name: "dev",
  usage: "[--seed] [--virtual-clock] [--force-replay]",
  summary: "start a temporary server for development",
  offline: true,
  raw: true,
  examples: [
    "corvo dev",
    "corvo dev --seed",
    "corvo dev --bind 127.0.0.1:9090 --data-dir kept",
    "corvo dev --virtual-clock --force-replay --bind 127.0.0.1:0 -o json",
  ],
  async run(session, args) {
    const { serverFlags, runServer } = await session.io.load.server();
    if (args.includes("--help") || args.includes("-h")) return printHelp(session);
    const own = ownFlags(args, session.output);
    const given = readFlags(serverFlags, own.others);
    const kept = given["data-dir"] ?? session.io.env.CORVO_DATA_DIR;
    const bind = given.bind ?? session.io.env.CORVO_BIND ?? "127.0.0.1:8080";
    if (
      !bind.endsWith(":0") &&
      (await isAddressInUse(new Session(session.io, { ...session.flags, server: urlOf(bind) })))
    )
      throw new Failure(exitCodes.failed, `${bind} is already in use by another process`, {
        hint: "choose another port: corvo dev --bind 127.0.0.1:9090",
      });
    const folder =
      kept ??
      (await session.io.temporaryFolder("corvo-dev-").catch((cause: Error) => {
        throw new Failure(exitCodes.failed, `cannot create a temporary data directory: ${cause.message}`, {
          hint: "set TMPDIR to a writable directory, or pass --data-dir",
        });
      }));
    const flags: Record<string, string> = {
      "log-level": session.flags.logLevel ?? "error",
      "strict-requests": session.io.env.CORVO_STRICT_REQUESTS || "true",
      ...given,
      "data-dir": folder,
      bind,
    };
    // Test data and sample data are deleted on exit, so writes need not wait for the disk.
    if ((own.virtualClock || own.seed) && kept === undefined) flags.durable ??= "false";
    const over = new AbortController();
    const greet = async (url: string, past?: PastClock): Promise<void> => {
      const there = new Session(session.io, { ...session.flags, server: url });
      try {
        if (own.json) {
          if (own.seed) await seedAll(there, past);
          session.line(JSON.stringify({ url }));
        } else await welcome(there, url, folder, kept !== undefined, own.seed, past);
        if (own.seed && !own.virtualClock) await keepBusy(there, over.signal);
      } catch (error) {
        // The server runs anyway. If it is stopping, that is why the sample data could not be added.
        if (!over.signal.aborted) printFailure(session.io, error, session.flags);
      } finally {
        there.close();
      }
    };
    try {
      return await runServer(flags, {
        ready: (url, past) => void greet(url, past),
        rewindMs: own.seed ? historyMs : undefined,
        stopping: () => over.abort(),
        virtualClock: own.virtualClock,
        forceReplay: own.forceReplay,
        isForDevelopment: true,
      });
    } finally {
      over.abort();
      if (kept === undefined) await session.io.removeFolder(folder);
    }
  },
};

interface OwnFlags {
  seed: boolean;
  virtualClock: boolean;
  forceReplay: boolean;
  json: boolean;
  /** The remaining arguments, which are passed to the server. */
  others: string[];
}

function ownFlags(args: readonly string[], output: Output): OwnFlags {
  const own: OwnFlags = { seed: false, virtualClock: false, forceReplay: false, json: output === "json", others: [] };
  for (let i = 0; i < args.length; i++) {
    const format = /^(?:-o|--output)(?:=(.*))?$/.exec(args[i]);
    if (args[i] === "--seed") own.seed = true;
    else if (args[i] === "--virtual-clock") own.virtualClock = true;
    else if (args[i] === "--force-replay") own.forceReplay = true;
    else if (!format) own.others.push(args[i]);
    else {
      const wanted = format[1] ?? args[++i];
      if (wanted !== "json" && wanted !== "table")
        throw usageFailure(`--output "${wanted}" is not supported by corvo dev`, "use table or json");
      own.json = wanted === "json";
    }
  }
  return own;
}

function printHelp(session: Session): void {
  const lines = [
    "Start a temporary server for development.",
    "The server listens on 127.0.0.1:8080. Its data is deleted when it stops, unless you pass --data-dir.\nIt logs only errors, unless you pass --log-level. It rejects JSON requests with unknown fields or\nvalues, unless you pass --strict-requests=false. All flags of corvo server work here too.",
    "Usage: corvo dev [--seed] [--virtual-clock] [--force-replay] [-o json] [server flags]",
    [
      "Flags:",
      "--seed             add sample jobs in every state, and run simulated workers",
      "--virtual-clock    for tests: freeze time until you advance it with POST /api/v1/dev/clock",
      "--force-replay     for tests: replay a workflow after every step, to expose side effects outside of steps",
      '-o json            print one line when the server is ready: {"url":"http://127.0.0.1:8080"}',
    ].join("\n"),
    `Examples:\n${dev.examples.map((line) => `  ${line}`).join("\n")}`,
  ];
  session.line(lines.join("\n\n"));
}

/** Returns the URL at which this machine reaches a bind address. */
function urlOf(bind: string): string {
  const host = bind.slice(0, bind.lastIndexOf(":"));
  const here = host === "" || host === "0.0.0.0" || host === "[::]" ? "127.0.0.1" : host;
  return `http://${here}${bind.slice(bind.lastIndexOf(":"))}`;
}

/** Checks for another server on the address, which would otherwise receive the sample data by mistake. */
async function isAddressInUse(there: Session): Promise<boolean> {
  try {
    await there.client.get("/readyz");
    return true;
  } catch (error) {
    return !(error instanceof ConnectionFailure);
  }
}

/** Returns the number of jobs. */
async function seedAll(there: Session, past: PastClock | undefined): Promise<number> {
  const earlier = await seedHistory(there, past);
  return earlier + Object.values(await seedDemo(there, 48)).flat().length;
}

async function welcome(
  there: Session,
  url: string,
  folder: string,
  kept: boolean,
  seed: boolean,
  past?: PastClock,
): Promise<void> {
  const row = (label: string, text: string): void => there.line(`${label.padEnd(12)}${text}`);
  // The server's clock is in the past until the samples are there, so nobody should learn its address earlier.
  if (seed) there.line("Adding sample data...");
  const samples = seed ? await seedAll(there, past) : 0;
  row("Server:", url);
  row("Dashboard:", `${url}/ui`);
  row("Data:", `${folder}${kept ? "" : " (deleted on exit; pass --data-dir to keep it)"}`);
  if (seed) row("Samples:", `${samples} jobs. See them with corvo status.`);
  there.line("\nTo run your first job, open another terminal:");
  if (url !== "http://127.0.0.1:8080") there.line(`  export CORVO_SERVER=${url}`);
  there.line("  corvo run -q hello -- cat &");
  there.line(`  corvo enqueue hello '{"hi":1}' --wait`);
}
