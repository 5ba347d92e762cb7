import { createClient } from "@connectrpc/connect";
import { createConnectTransport, Http2SessionManager } from "@connectrpc/connect-node";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { Rng } from "../../packages/simulator/src/random.js";
import { accepted, play, steps } from "./connection.js";
import { http1 } from "./http1.js";
import { http2 } from "./http2.js";

const atOnce = 8;
/**
 * After so many connections, a player waits until the server has accepted them. Otherwise hundreds wait in the backlog of a
 * slow server, and the healthy client behind them measures the machine.
 */
const aheadMax = 4;

export interface Fuzzed {
  /** Number of connections. */
  played: number;
  /** Seeds of the last connections. */
  last: number[];
}

/** How much to fuzz: a number of connections, or a time. */
export type Amount = { connections: number } | { ms: number };

/** Opens connections in parallel until the amount is reached or the server has exited. Their seeds are consecutive. */
export async function fuzz(
  port: number,
  key: string,
  first: number,
  amount: Amount,
  onlyFirst: boolean,
): Promise<Fuzzed> {
  const startMs = performance.now();
  const goesOn = (): boolean =>
    "ms" in amount ? performance.now() - startMs < amount.ms : played < amount.connections;
  const last: number[] = [];
  let played = 0;
  let alive = true;
  const player = async (): Promise<void> => {
    for (let own = 1; alive && goesOn(); own++) {
      const seed = onlyFirst ? first : first + played;
      played++;
      last.push(seed);
      if (last.length > 4 * atOnce) last.shift();
      const rng = new Rng(seed);
      alive &&= await play(port, steps(rng, rng.oneIn(3) ? http1(rng, key) : http2(rng, key)));
      if (own % aheadMax === 0) await accepted(port);
    }
  };
  await Promise.all(Array.from({ length: atOnce }, player));
  return { played, last };
}

/**
 * A client that calls continuously while `run` executes. Rejects if a call fails. Returns the duration of the slowest.
 */
export async function besides<T>(
  url: string,
  key: string,
  run: () => Promise<T>,
): Promise<[result: T, calls: number, slowestMs: number]> {
  const headers = { authorization: `Bearer ${key}` };
  const sessionManager = new Http2SessionManager(url);
  const client = createClient(
    WorkerService,
    createConnectTransport({ baseUrl: url, httpVersion: "2", sessionManager }),
  );
  let over = false;
  let calls = 0;
  let slowestMs = 0;
  const calling = async (): Promise<void> => {
    while (!over) {
      const startMs = performance.now();
      await client.getServerInfo({}, { headers });
      const answer = await fetch(`${url}/api/v1/queues`, { headers: { ...headers, connection: "close" } });
      await answer.arrayBuffer();
      if (!answer.ok) throw new Error(`the server answered ${answer.status} to a healthy client`);
      slowestMs = Math.max(slowestMs, performance.now() - startMs);
      calls++;
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  };
  const called = calling();
  called.catch(() => {}); // reported at the end, because the fuzzer knows more about the cause
  const result = await run();
  over = true;
  await called;
  sessionManager.abort();
  return [result, calls, slowestMs];
}
