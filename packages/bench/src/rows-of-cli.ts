// Measures the command line: how long a command of the packed executable takes, and the rate of `corvo run --url`.
import { execFile, execFileSync, fork } from "node:child_process";
import { once } from "node:events";
import { Agent, request } from "node:http";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { type Installer, responseOf } from "./program.js";
import type { ServerProcess } from "./server-process.js";
import { median, payload, type Result, type RowPlan, round, type TestBed } from "./test-bed.js";

const starts = 30;
const concurrency = 50;
/** A turn has this many requests for each of the row's seconds. */
const requestsPerSecond = 4000;

export function cliRows(bed: TestBed, installer: Installer): RowPlan<string>[] {
  return [
    {
      name: "command line, time of corvo queue list against the start of a bare Node",
      unit: "x",
      more: false,
      must: 3.25,
      aim: 2.2,
      once: true,
      async run(home) {
        const { command } = await installer.prepareProgram("corvo-executable");
        return bed.served(join(home, "data"), [], async (server) => againstBareNode(command, server, home));
      },
    },
    {
      name: "command line, jobs a second of corvo run --url against plain POSTs",
      unit: "x",
      more: true,
      must: 0.5,
      aim: 0.7,
      run: (home) => bed.served(home, [], (server) => againstPlainPosts(bed, server)),
    },
  ];
}

function againstBareNode(executable: string, { url }: ServerProcess, home: string): Result {
  const env = { HOME: home, CORVO_SERVER: url };
  function timeMs(command: string, ...args: string[]): number {
    const startMs = performance.now();
    execFileSync(command, args, { env, stdio: "pipe" });
    return performance.now() - startMs;
  }

  timeMs(executable, "enqueue", "bench", "{}"); // The first start unpacks the executable's files.
  const [corvo, bare]: number[][] = [[], []];
  while (corvo.length < starts) {
    corvo.push(timeMs(executable, "queues"));
    bare.push(timeMs(process.execPath, "--eval", ""));
  }
  const note = `${round(median(corvo))} against ${round(median(bare))} ms`;
  return { value: round(median(corvo.map((ms, i) => ms / bare[i]))), errors: 0, note };
}

/** `corvo run` opens a connection for each job, so the plain POSTs do too. The note also has their rate with keep-alive. */
async function againstPlainPosts(bed: TestBed, server: ServerProcess): Promise<Result> {
  const requests = 2 * Math.ceil((bed.options.seconds * requestsPerSecond) / 2);
  const handler = fork(fileURLToPath(new URL("empty-handler-process.js", import.meta.url)), { execArgv: [] });
  try {
    const url = `http://127.0.0.1:${await responseOf(handler)}/jobs`;
    async function rateOf(send: () => Promise<unknown>): Promise<number> {
      handler.send(requests);
      await responseOf(handler);
      const [rate] = await Promise.all([responseOf(handler), send()]);
      return Math.round(rate as number);
    }

    await bed.fill(server, requests, { queue: "bench" });
    await server.idle();
    const plain = await rateOf(() => post(url, requests, { keepAlive: false }));
    const keptAlive = await rateOf(() => post(url, requests, { keepAlive: true }));
    const corvo = await rateOf(() => corvoRun(bed.options.corvo, server, url, requests));
    const note = `${corvo} against ${plain} a second, or ${keptAlive} with keep-alive`;
    return { value: round(corvo / plain), errors: 0, note };
  } finally {
    handler.kill("SIGKILL");
  }
}

async function post(url: string, requests: number, options: { keepAlive: boolean }): Promise<void> {
  const agent = new Agent(options);
  let left = requests;
  async function sender(): Promise<void> {
    while (left-- > 0) {
      const [response] = await once(request(url, { method: "POST", agent }).end(payload), "response");
      await once(response.resume(), "end");
    }
  }
  await Promise.all(Array.from({ length: concurrency }, sender)).finally(() => agent.destroy());
}

function corvoRun(corvo: string, server: ServerProcess, url: string, jobs: number): Promise<unknown> {
  const args = [corvo, "run", "-q", "bench", "-c", String(concurrency), "--limit", String(jobs), "--url", url];
  const env = { CORVO_SERVER: server.url, CORVO_PUSH_SECRET: `whsec_${"A".repeat(32)}` };
  return promisify(execFile)(process.execPath, args, { env, maxBuffer: Number.POSITIVE_INFINITY });
}
