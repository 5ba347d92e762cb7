import { AsyncLocalStorage } from "node:async_hooks";
import { Code, ConnectError } from "@connectrpc/connect";
import { AckOutcome } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test, vi } from "vitest";
import { outcome } from "../index.js";
import { during, gate } from "../testing/events.js";
import { never } from "../testing/fake-server.js";
import { leased, make, serving } from "../testing/fake-worker.js";

test("a job whose result the server rejects completes without it, and fails only if that is rejected too", async () => {
  const { ACKED, REFUSED } = AckOutcome;
  const server = serving([leased(1), leased(2), leased(3)], ({ acks }) => {
    const refused = acks.filter(({ jobId, resultJson }) => jobId === "job_3" || resultJson === "1");
    const outcomes = acks.map((ack) => (refused.includes(ack) ? REFUSED : ACKED));
    return { outcomes, ackErrors: refused.map(({ jobId }) => ({ message: `not ${jobId}` })) };
  });
  server.worker = { fail: ({ final }) => ({ status: final ? "dead" : "retrying" }) };
  const { worker, events } = make(server);
  worker.handle("q", (payload) => payload);
  await during(worker, () => Promise.all([events.until("acked", 2), events.until("failed")]));
  expect(events.of("acked").map(({ job, resultError }) => [job.id, resultError])).toEqual([
    ["job_2", undefined],
    ["job_1", "The server rejected the result: not job_1"],
  ]);
  expect(events.of("failed")).toMatchObject([{ error: "The server rejected the result: not job_3", status: "dead" }]);
});

test("a job that comes again ends its earlier attempt, and an old heartbeat's answer does not end the new one", async () => {
  const again = gate();
  const asked = gate();
  let fetches = 0;
  const done = gate();
  const { worker, events } = make(
    {
      async frame({ acks }, signal) {
        if (acks.length > 0) return { outcomes: acks.map(() => AckOutcome.ACKED) };
        fetches++;
        if (fetches === 1) return { jobs: [leased(1)] };
        if (fetches > 2) return never(signal);
        await asked.promise;
        return { jobs: [leased(1, { fence: 2n })] };
      },
      worker: {
        async heartbeat({ jobs }) {
          if (jobs.job_1?.fence !== 1n) return {};
          asked.open();
          await again.promise;
          return { jobs: { job_1: { status: "cancel" } } };
        },
      },
    },
    { leaseSeconds: 3 },
  );
  const ended: unknown[] = [];
  worker.handle("q", async (_, { fence, signal }) => {
    if (fence === 2) {
      again.open();
      await Promise.race([done.promise, new Promise((resolve) => signal.addEventListener("abort", resolve))]);
      return;
    }
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
    ended.push((signal.reason as Error & { reason: string }).reason);
  });
  await during(worker, async () => {
    await again.promise;
    await new Promise((resolve) => setTimeout(resolve, 50)); // the old answer arrives
    done.open();
    await events.until("acked");
  });
  expect(ended).toEqual(["LEASE_LOST"]);
  expect(events.of("lease_lost")).toHaveLength(1);
});

test("a failure is told however long the server is away; an outcome that cannot be sent is a failure", async () => {
  const tries: string[] = [];
  const server = serving([leased(1)]);
  server.worker = {
    fail: ({ requestId, error }) => {
      tries.push(`${requestId} ${error}`);
      if (tries.length < 15) throw new ConnectError("away", Code.Unavailable);
      return { status: "retrying" };
    },
  };
  const { worker, events } = make(server);
  worker.handle("q", () => outcome.release({ checkpoint: 1n }));
  await during(worker, () => events.until("failed"));
  expect(tries[0]).toMatch(/checkpoint is a bigint/);
  expect(tries).toEqual(Array(15).fill(tries[0]));
});

test("a frame that is never answered goes again", async () => {
  const asked = gate();
  const frames: string[] = [];
  const server = serving([leased(1)]);
  const first = server.frame;
  server.frame = (frame, signal) => {
    if (frame.acks.length > 0 && frames.push(frame.retryId) === 1) {
      asked.open();
      return never(signal);
    }
    return first(frame, signal);
  };
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  try {
    const { worker, events } = make(server);
    worker.handle("q", () => {});
    const run = worker.run();
    await asked.promise;
    await vi.advanceTimersByTimeAsync(31_000);
    await events.until("acked");
    worker.stop();
    await vi.advanceTimersByTimeAsync(1_000);
    await run;
    expect(frames).toEqual(Array(2).fill(frames[0]));
  } finally {
    vi.useRealTimers();
  }
});

test("an error that a handler's onError does not know goes to that of the worker", async () => {
  const ends: boolean[] = [];
  const server = serving([leased(1)]);
  server.worker = {
    fail: ({ final }) => {
      ends.push(final);
      return { status: "dead" };
    },
  };
  const { worker, events } = make(server, { onError: () => outcome.discard() });
  const fails = () => Promise.reject(new Error("declined"));
  worker.handle("q", fails, { onError: () => undefined });
  await during(worker, () => events.until("failed"));
  expect(ends).toEqual([true]);
});

test("a handler goes on after the commit that has acknowledged its job", async () => {
  const server = serving([leased(1)]);
  const asked = gate();
  server.worker = {
    commit: () => ({ state: "completed" }),
    heartbeat({ jobs }) {
      if (!jobs.job_1) return {};
      setTimeout(asked.open, 20); // after the answer
      return { jobs: { job_1: { status: "cancel" } } };
    },
  };
  const { worker, events } = make(server, { leaseSeconds: 3 });
  let interrupted: boolean | undefined;
  worker.handle("q", async (_, { commit, signal }) => {
    await commit({});
    await asked.promise;
    interrupted = signal.aborted;
  });
  await during(worker, () => events.until("acked"));
  expect(interrupted).toBe(false);
});

test("half a handler cannot run", () => {
  expect(() => make(serving([]), { concurrency: 1.5 })).toThrow("Invalid concurrency 1.5: use a whole number");
});

test("each attempt starts with the context of run, whatever the one before it has entered", async () => {
  const storage = new AsyncLocalStorage<unknown>();
  const { worker, events } = make(serving([leased(1), leased(2), leased(3)]), { concurrency: 1, prefetch: 2 });
  const seen: unknown[] = [];
  worker.handle("q", (payload) => {
    seen.push(storage.getStore());
    storage.enterWith(payload);
  });
  await storage.run("of run", () => during(worker, () => events.until("acked", 3)));
  storage.disable();
  expect(seen).toEqual(["of run", "of run", "of run"]);
});

test.each(["retry", "discard"] as const)(
  "middleware's %s keeps an outcome that the handler has thrown",
  async (kind) => {
    const server = serving([leased(1)]);
    const reported = Promise.withResolvers<string>();
    const report = (call: string) => () => {
      reported.resolve(call);
      return {};
    };
    server.worker = { fail: report("fail"), release: report("release") };
    const { worker } = make(server);
    worker.use((_, next) => next().catch((cause) => outcome[kind]({ cause })));
    worker.handle("q", () => outcome.snooze({ delayMs: 1000 }));
    await during(worker, () => reported.promise);
    expect(await reported.promise).toBe("release");
  },
);
