import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, test } from "vitest";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";

const root = fileURLToPath(new URL("../../..", import.meta.url));
let server: TestServer;
const children: ChildProcess[] = [];
beforeAll(async () => {
  server = await serveInRealTime();
});
afterAll(async () => {
  for (const child of children) child.kill("SIGKILL");
  await server.stop();
});

/** Runs a program as a reader would; `until` resolves with the lines once one matches, `end` with all of them and the exit code. */
function run(args: string[]): {
  child: ChildProcess;
  until: (pattern: RegExp) => Promise<void>;
  end: Promise<{ code: number | null; lines: string[] }>;
} {
  const child = spawn(process.execPath, args, {
    cwd: root,
    env: { ...process.env, CORVO_SERVER: server.url },
    stdio: ["ignore", "pipe", "pipe"],
  });
  children.push(child);
  const lines: string[] = [];
  let look = (): void => {};
  for (const stream of [child.stdout, child.stderr]) {
    createInterface({ input: stream as NodeJS.ReadableStream }).on("line", (line) => {
      lines.push(line);
      look();
    });
  }
  const end = once(child, "close").then(([code]) => ({ code: code as number | null, lines }));
  return {
    child,
    end,
    until: (pattern) =>
      new Promise((resolve, reject) => {
        look = () => lines.some((line) => pattern.test(line)) && resolve();
        look();
        void end.then(() => reject(new Error(`ended before ${pattern}:\n${lines.join("\n")}`)));
      }),
  };
}

test("after SIGTERM, the code after run() continues and the process exits with code 0", async () => {
  const program = `import { connect, Worker } from "@corvo/sdk";
    const client = connect();
    await client.enqueue("terminated", 1);
    await new Worker(client).handle("terminated", () => console.log("working")).run();
    console.log("closed");`;
  const { child, until, end } = run(["--input-type=module", "-e", program]);
  await until(/^working$/);
  child.kill("SIGTERM");
  expect(await end).toEqual({ code: 0, lines: ["working", "closed"] });
});

test("a worker that stopped holds its process no longer, even with its client open", async () => {
  const program = `import { connect, Worker } from "@corvo/sdk";
    const client = connect();
    const worker = new Worker(client, { onEvent: ({ type }) => type === "acked" && worker.stop() });
    await client.enqueue("holds", 1);
    await worker.handle("holds", () => {}).run();
    console.log("over");`;
  const { child, until, end } = run(["--input-type=module", "-e", program]);
  await until(/^over$/);
  expect(await end).toEqual({ code: 0, lines: ["over"] }); // an idle connection would stay for 15 minutes
  expect(child.signalCode).toBeNull();
});

test.each([
  ["alone", ""],
  [
    "beside a listener that ends the process if it is the only one, as that of signal-exit does",
    `process.on("SIGTERM", function last() {
      if (process.listenerCount("SIGTERM") > 1) return;
      process.removeListener("SIGTERM", last);
      process.kill(process.pid, "SIGTERM");
    });`,
  ],
])("a signal that is repeated ends the process only after a second: %s", async (_, listen) => {
  const program = `import { connect, Worker } from "@corvo/sdk";
    const client = connect();
    const queue = "stuck-" + process.pid;
    await client.enqueue(queue, 1);
    await new Worker(client, { shutdownTimeoutMs: 600_000 }).handle(queue, () => {
      ${listen}
      console.log("working");
      return new Promise(() => {});
    }).run();`;
  const { child, until, end } = run(["--input-type=module", "-e", program]);
  await until(/^working$/);
  const startMs = performance.now();
  const repeats = setInterval(() => child.kill("SIGTERM"), 20);
  await end.finally(() => clearInterval(repeats));
  expect(child.signalCode).toBe("SIGTERM");
  expect(performance.now() - startMs).toBeGreaterThan(1_000);
});

test.each([
  { program: "has no listener", listen: "", signal: "SIGTERM", lines: ["working", "drained"] },
  {
    program: "has a listener, which hears the signal once",
    listen: `process.on("SIGTERM", () => { console.log("heard"); setTimeout(() => server.close(), 1500); });`,
    signal: null,
    lines: ["working", "heard", "drained"],
  },
])(
  "after its worker has drained, a web server that $program reacts as without it",
  async ({ listen, signal, lines }) => {
    const program = `import { createServer } from "node:http";
    import { connect, Worker } from "@corvo/sdk";
    const server = createServer().listen(0, "127.0.0.1");
    ${listen}
    const client = connect();
    const queue = "beside-" + process.pid;
    await client.enqueue(queue, 1);
    new Worker(client).handle(queue, () => console.log("working")).run().then(() => console.log("drained"));`;
    const { child, until, end } = run(["--input-type=module", "-e", program]);
    await until(/^working$/);
    child.kill("SIGTERM");
    expect((await end).lines).toEqual(lines);
    expect(child.signalCode).toBe(signal);
  },
);

test("a worker switches on no async hooks, which would slow down every promise", async () => {
  const program = `import { executionAsyncId } from "node:async_hooks";
    import { connect, Worker } from "@corvo/sdk";
    const client = connect();
    const worker = new Worker(client);
    await client.enqueue("hooks", 1);
    await worker.handle("hooks", async () => {
      await null;
      console.log(executionAsyncId()); // only hooks give promises an ID
      worker.stop();
    }).run();`;
  expect(await run(["--input-type=module", "-e", program]).end).toEqual({ code: 0, lines: ["0"] });
});

test("types refuse what would go wrong", async () => {
  expect(await run(["node_modules/typescript/bin/tsc", "-p", "sdks/typescript/type-tests"]).end).toEqual({
    code: 0,
    lines: [],
  });
});

test("a minor garbage collection frees the payloads of finished jobs", async () => {
  const program = `
    import { connect, Worker } from "@corvo/sdk";
    const client = connect();
    const waiting = [];
    const worker = new Worker(client).handle("garbage", () => waiting.shift()());
    const running = worker.run();
    const text = "x".repeat(20_000);
    const runJob = () => Promise.all([new Promise((resolve) => waiting.push(resolve)), client.enqueue("garbage", { text })]);
    async function runJobs(count) {
      for (let i = 0; i < count; i += 5) await Promise.all(Array.from({ length: 5 }, runJob));
    }
    await runJobs(50);
    gc();
    const before = process.memoryUsage().heapUsed;
    await runJobs(300);
    gc({ type: "minor" });
    console.log("copies", (process.memoryUsage().heapUsed - before) / (300 * text.length));
    worker.stop();
    await running;
    await client.close();`;
  // With this young generation, no collection starts by itself while the jobs run.
  const { lines } = await run(["--expose-gc", "--min-semi-space-size=64", "--input-type=module", "-e", program]).end;
  const survivingCopiesPerJob = Number(/^copies (.+)$/m.exec(lines.join("\n"))?.[1]);
  expect(survivingCopiesPerJob, lines.join("\n")).toBeLessThan(1);
});
