import { beforeAll, expect, onTestFinished, test } from "vitest";
import { Client, type Installer, type Program } from "../packages/bench/src/program.js";
import { TestServer } from "../sdks/typescript/src/testing/server.js";

const { prepareProgram } = (await import(new URL("bench-programs.mjs", import.meta.url).href)) as Installer;
let programs: Program[];
// The first run installs and compiles, which can take minutes.
beforeAll(async () => {
  programs = await Promise.all(["corvo-typescript", "corvo-go", "corvo-python"].map((name) => prepareProgram(name)));
}, 900_000);

test("the benchmark's client for each SDK adds, reads and processes jobs", async () => {
  const server = await TestServer.start();
  onTestFinished(() => server.end());
  const done = (jobs: number) => ({ jobs, ms: expect.any(Number) });
  const timed = (jobs: number) => ({ ...done(jobs), p50Ms: expect.any(Number), p99Ms: expect.any(Number) });
  for (const [i, program] of programs.entries()) {
    const client = new Client(program, server.url);
    onTestFinished(() => client.stop());
    await client.ask({ do: "open", queue: `bench_${i}`, payloads: ['{"data":"x"}', '{"data":null}'] });
    expect(await client.enqueueOne()).toEqual(timed(1));
    expect(await client.ask({ do: "enqueue", concurrency: 4, batch: 10, jobs: 25, ms: 60_000 })).toEqual(timed(25));
    expect(await client.ask({ do: "count" })).toMatchObject({ jobs: 26 });
    expect(await client.ask({ do: "work", concurrency: 10, jobs: 26 })).toEqual(done(26));
    const queue = await fetch(`${server.url}/api/v1/queues/bench_${i}`);
    expect(await queue.json()).toMatchObject({ completed: 26 });
    await client.ask({ do: "answer", concurrency: 2, steps: 0 });
    expect(await client.ask({ do: "call", concurrency: 2, ms: 0 })).toEqual(timed(2));
    await client.ask({ do: "close" });
    await client.ask({ do: "store", jobs: 2 });
    expect(await client.ask({ do: "read", concurrency: 2, ms: 0 })).toEqual(timed(2));
    if (i > 0) continue;
    await client.ask({ do: "open", queue: "bench_timed", payloads: ['{"data":"x"}'] });
    expect(await client.ask({ do: "latency", concurrency: 1, jobs: 2, perSecond: 1000 })).toEqual(timed(2));
    expect(await client.ask({ do: "cycle", concurrency: 2, ms: 0 })).toEqual({ ...timed(2), added: 2 });
  }
});

test("a client that ends is reported", async () => {
  const client = new Client({ command: "false" }, "");
  await expect(client.enqueueOne()).rejects.toThrow('the client ended with exit code 1 during the command "enqueue"');
});
