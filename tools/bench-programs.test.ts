import { beforeAll, expect, test } from "vitest";
import { outputOf, type Program } from "../packages/bench/src/program.js";
import { TestServer } from "../sdks/typescript/src/testing/server.js";

const file = new URL("bench-programs.mjs", import.meta.url).href;
const { prepareProgram } = (await import(file)) as { prepareProgram(name: string): Promise<Program> };
const sdks = ["typescript", "go", "python"];
let programs: Program[];
// The first run installs and compiles, which can take minutes.
beforeAll(async () => {
  programs = await Promise.all(sdks.map(prepareProgram));
}, 900_000);

test("the benchmark of each SDK adds jobs, does them, and says how fast", async () => {
  const rate = { perSecond: expect.any(Number), cpuUs: expect.any(Number) };
  for (const program of programs) {
    const server = await TestServer.start();
    const measure = (what: string, jobs: number) =>
      outputOf(program, [what, String(jobs)], { CORVO_SERVER: server.url, BENCH_PAYLOAD: '{"data":"x"}' });
    try {
      expect(await measure("enqueue", 1000)).toEqual(rate);
      const queues = await fetch(`${server.url}/api/v1/queues`).then((response) => response.json());
      expect(queues).toMatchObject([{ name: "bench.enqueue", pending: 1000 }]);
      const jobs = Array.from({ length: 100 }, () => ({ queue: "bench.worker", payload: {} }));
      const headers = { "content-type": "application/json" };
      const added = { method: "POST", headers, body: JSON.stringify({ jobs }) };
      expect((await fetch(`${server.url}/api/v1/enqueue/batch`, added)).ok).toBe(true);
      expect(await measure("work", 100)).toEqual(rate);
      expect(await measure("latency", 10)).toEqual({ p50Ms: expect.any(Number), p99Ms: expect.any(Number) });
    } finally {
      await server.end();
    }
  }
});
