import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { scaled } from "../../../../tools/scale.js";
import { type CorvoClient, CorvoError, connect, Worker } from "../index.js";
import { TestServer } from "../testing/server.js";

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
});
afterAll(() => server.end());

test("finished: the result of a job that ends while one waits, of one that has ended, and what became of one that failed", async () => {
  const client = connect({ url: server.url });
  const worker = new Worker(client, { shutdownSignals: false });
  worker.handle<{ n: number }, { twice: number }>("double", ({ n }) => {
    if (n < 0) throw new Error("too small");
    return { twice: 2 * n };
  });
  const { id } = await client.enqueue("double", { n: 21 });
  const waiting = client.finished(id);
  const running = worker.run();
  expect(await waiting).toMatchObject({ id, state: "completed", result: { twice: 42 } });
  expect(await client.finished(id)).toMatchObject({ state: "completed", result: { twice: 42 } });
  const { id: bad } = await client.enqueue("double", { n: -1 }, { maxAttempts: 1 });
  const failed = await client.finished(bad);
  expect([failed.state, failed.errors[0].error]).toEqual(["dead", "too small"]);
  worker.stop();
  await running;

  await expect(client.finished("job_00000000000000000000000000")).rejects.toMatchObject({ reason: "NOT_FOUND" });
  const { id: never } = await client.enqueue("nobody", {});
  const gone = expect(client.finished(never)).rejects.toMatchObject({ reason: "NOT_FOUND" });
  await client.delete(never);
  await gone;
  const { id: left } = await client.enqueue("nobody", {});
  const stop = new AbortController();
  const given = expect(client.finished(left, { signal: stop.signal })).rejects.toMatchObject({ reason: "CANCELLED" });
  stop.abort();
  await given;
  client.close();
});

test.each(["clearQueue", "destroyQueue"] as const)("finished: rejects when %s takes the job away", async (take) => {
  const client = connect({ url: server.url });
  const { id } = await client.enqueue("taken", {});
  const following = vi.spyOn(client, "subscribe");
  const gone = expect(client.finished(id)).rejects.toMatchObject({ reason: "NOT_FOUND" });
  await vi.waitFor(() => expect(following).toHaveBeenCalled(), { timeout: 20_000 });
  await client[take]("taken");
  await gone;
  client.close();
});

describe("the stream that waiters share", () => {
  /** `other` is a second client. `streams`: the signals of the client's subscriptions. `reads`: of jobs, answered. */
  async function started(requestTimeoutMs?: number) {
    const [client, other] = [connect({ url: server.url, requestTimeoutMs }), connect({ url: server.url })];
    onTestFinished(() => {
      client.close();
      other.close();
    });
    const subscribe = vi.spyOn(client, "subscribe");
    const job = vi.spyOn(client, "job");
    const streams = () => subscribe.mock.calls.map(([filter]) => filter?.signal);
    const reads = () => job.mock.settledResults.filter(({ type }) => type === "fulfilled").length;
    return { client, other, streams, reads };
  }
  const until = (isSo: () => boolean) => vi.waitUntil(isSo, { timeout: 60_000, interval: 5 });
  /** From now on, only events wake a waiter. */
  function withoutTimers(): void {
    const real = setTimeout;
    const timers = vi.spyOn(globalThis, "setTimeout");
    timers.mockImplementation(((run: () => void, ms: number) =>
      real(run.name === "wake" ? () => {} : run, ms)) as typeof setTimeout);
    onTestFinished(() => timers.mockRestore());
  }
  function echo(client: CorvoClient): void {
    const worker = new Worker(client, { shutdownSignals: false, concurrency: 500 }).handle("q", (n) => n);
    const running = worker.run();
    onTestFinished(() => {
      worker.stop();
      return running;
    });
  }

  test("is one for any number of calls, and ends after the last", async () => {
    const { client, streams, reads } = await started(120_000); // on a busy machine, the last call waits for long
    withoutTimers();
    // In a proof, there are more calls than a connection has streams.
    const numbers = Array.from({ length: scaled(50, 2_100) }, (_, n) => n);
    const calls = Promise.all(numbers.map((n) => client.call("q", n)));
    await until(() => reads() >= numbers.length);
    echo(client);
    expect(await calls).toEqual(numbers);
    expect(streams()).toHaveLength(1);
    await until(() => streams()[0]!.aborted);
  });

  test("stays open between waiters that follow each other", async () => {
    const { client, other, streams, reads } = await started();
    const jobs = [await other.enqueue("q", 1), await other.enqueue("q", 2)];
    const first = client.finished(jobs[0].id);
    await until(() => reads() === 2);
    const second = first.then(() => client.finished(jobs[1].id));
    await other.cancel(jobs[0].id);
    await until(() => reads() >= 4);
    await other.cancel(jobs[1].id);
    await second;
    expect(streams()).toHaveLength(1);
  });

  test("misses no end before it is open", async () => {
    const { client, other } = await started();
    withoutTimers();
    const { id } = await client.enqueue("q", 1);
    vi.spyOn(client, "events").mockImplementation(async (filter) => {
      await other.cancel(id);
      return other.events(filter);
    });
    expect(await client.finished(id)).toMatchObject({ state: "cancelled" });
  });

  test("outlasts the waiter that opened it, and a restart of the server", async () => {
    const { client, other, streams, reads } = await started();
    withoutTimers();
    const { id } = await client.enqueue("q", 1);
    const stop = new AbortController();
    const first = client.finished(id, { signal: stop.signal });
    await until(() => reads() === 2);
    const second = client.finished(id);
    await until(() => reads() === 3);
    stop.abort();
    await expect(first).rejects.toMatchObject({ reason: "CANCELLED" });
    await server.kill();
    await server.start();
    await other.cancel(id);
    expect(await second).toMatchObject({ state: "cancelled" });
    expect(streams()).toHaveLength(1);
  });

  test("is left where many other jobs end", async () => {
    const { client, other, reads } = await started();
    const { id } = await client.enqueue("q", 1);
    let taken = 0;
    vi.spyOn(client, "subscribe").mockImplementation(async function* () {
      for (; taken < 100_000; taken++) yield { type: "completed", jobId: "job_other" } as never;
    });
    const waiting = client.finished(id);
    await until(() => reads() >= 4);
    expect(taken).toBeLessThan(10_000);
    await other.cancel(id);
    expect(await waiting).toMatchObject({ state: "cancelled" });
  });

  test("is not needed: a key may lack the right to read events", async () => {
    const { client, other, reads } = await started();
    const refusal = new CorvoError("no", { code: "permission_denied", reason: "PERMISSION_DENIED" });
    vi.spyOn(client, "events").mockRejectedValue(refusal);
    const { id } = await client.enqueue("q", 1);
    const waiting = client.finished(id);
    await until(() => reads() >= 1);
    await other.cancel(id);
    expect(await waiting).toMatchObject({ state: "cancelled" });
  });

  test("a call whose job was added does not fail if the server is away at the first read", async () => {
    const { client, other } = await started();
    vi.spyOn(client, "job").mockImplementationOnce(async (id) => {
      await other.cancel(id);
      throw new CorvoError("away", { code: "unavailable", reason: "UNAVAILABLE" });
    });
    await expect(client.call("q", 1)).rejects.toMatchObject({ reason: "JOB_FAILED" });
  });

  test("ends with the client, and so do its waiters", async () => {
    const { client, streams, reads } = await started();
    withoutTimers();
    const waiting = client.call("q", 1);
    await until(() => reads() === 2);
    client.close();
    await expect(waiting).rejects.toMatchObject({ reason: "CANCELLED" });
    expect(streams()[0]?.aborted).toBe(true);
  });
});
