// Tests the module for NestJS against a real server. Jest runs this file with each supported version of Nest.
import { randomUUID } from "node:crypto";
import { CorvoClient, CorvoError, defineJob, type JobContext } from "@corvo/sdk";
import {
  CorvoModule,
  type CorvoModuleOptions,
  CorvoWorkers,
  JobHandler,
  OnWorkerEvent,
  type WorkerEventOf,
} from "@corvo/sdk/nestjs";
import { recorder, startServer, type TestServer, work } from "@corvo/testing";
import { Global, Inject, Injectable, Logger, Module, type ModuleMetadata, type Provider, Scope } from "@nestjs/common";
import { REQUEST } from "@nestjs/core";
import { Test } from "@nestjs/testing";
import { of } from "rxjs";

let server: TestServer;
beforeAll(async () => {
  server = await startServer();
});
afterAll(() => server.stop());
afterEach(() => jest.restoreAllMocks());

const newJob = <Result = unknown>() => defineJob<number, Result>(randomUUID() as never, { maxAttempts: 1 });

const builder = (providers: Provider[], options: CorvoModuleOptions = {}, imports: ModuleMetadata["imports"] = []) =>
  Test.createTestingModule({ imports: [...imports, CorvoModule.forRoot({ url: server.url, ...options })], providers });

const start = async (...args: Parameters<typeof builder>) => (await builder(...args).compile()).init();

function deferred<T = void>() {
  let resolve!: (value: T) => void;
  return { promise: new Promise<T>((done) => (resolve = done)), resolve };
}

const double = newJob<number>();
class Doubler {
  @JobHandler(double)
  run(value: number) {
    return 2 * value;
  }
}

test("workers start after every module's hooks, and drain before any provider is destroyed", async () => {
  const job = newJob();
  const log: string[] = [];
  const [started, stopping] = [deferred(), deferred()];
  @Injectable()
  class Pool {
    constructor(
      readonly corvo: CorvoClient,
      readonly workers: CorvoWorkers,
    ) {}
    async record(text: string) {
      await this.corvo.enqueue("hooks", text);
      log.push(text);
    }
    onApplicationBootstrap = () => this.record("ready");
    onModuleDestroy = () => log.push("destroyed");
    onApplicationShutdown = () => this.record("shut down");
  }
  @Injectable()
  class Handlers {
    constructor(readonly pool: Pool) {}
    @JobHandler(job)
    async run() {
      started.resolve();
      await stopping.promise;
      await this.pool.record("job");
    }
    @OnWorkerEvent("acked")
    async acked() {
      for (let count = 0; count < 3; count++) await this.pool.record("listener");
    }
  }
  @Global()
  @Module({ providers: [Pool] })
  class GlobalModule {}
  @Module({ providers: [Pool, Handlers] })
  class DeepModule {}
  @Module({ imports: [DeepModule] })
  class FeatureModule {}

  const app = await builder([Pool], {}, [GlobalModule, FeatureModule]).compile();
  const worker = app.get(CorvoWorkers).get();
  const { run, stop } = worker;
  jest.spyOn(worker, "run").mockImplementation(() => {
    log.push("run");
    return run.call(worker);
  });
  jest.spyOn(worker, "stop").mockImplementation(() => {
    stopping.resolve();
    return stop();
  });
  const { id } = await server.client.enqueue(job, 1);
  await app.init();
  await started.promise;
  await app.close();
  const thrice = (text: string) => [text, text, text];
  expect(log).toEqual([...thrice("ready"), "run", "job", ...["listener", "destroyed", "shut down"].flatMap(thrice)]);
  expect((await server.client.job(id)).state).toBe("completed");
  await expect(app.get(CorvoClient).job(id)).rejects.toThrow("the client was closed");
});

test("each job gets its own request-scoped and transient providers", async () => {
  const [scoped, transient] = [newJob(), newJob()];
  @Injectable({ scope: Scope.REQUEST })
  class Current {
    constructor(@Inject(REQUEST) readonly context: JobContext) {}
  }
  @Injectable()
  class Scoped {
    constructor(readonly current: Current) {}
    @JobHandler(scoped)
    run(_: number, job: JobContext) {
      return job.step("read", () => this.current.context.payload);
    }
  }
  @Injectable({ scope: Scope.TRANSIENT })
  class Transient {
    runs = 0;
    @JobHandler(transient)
    run() {
      return ++this.runs;
    }
  }
  const app = await start([Current, Scoped, Transient, { provide: "alias", useExisting: Scoped }]);
  const calls = [scoped, transient].flatMap((job) => [7, 8].map((value) => server.client.call(job, value)));
  expect(await Promise.all(calls)).toEqual([7, 8, 1, 1]);
  await app.close();
});

test("finds inherited and wrapped methods in factories and controllers, with options from another module", async () => {
  const job = newJob();
  const replace = (_: object, __: string, descriptor: PropertyDescriptor) => ({ ...descriptor, value: () => "new" });
  class Wrapped {
    @replace
    @JobHandler(job.queue)
    run() {}
  }
  @Module({ providers: [{ provide: "url", useValue: server.url }], exports: ["url"] })
  class Config {}
  const app = await Test.createTestingModule({
    imports: [
      CorvoModule.forRootAsync({ imports: [Config], inject: ["url"], useFactory: async (url: string) => ({ url }) }),
    ],
    controllers: [Wrapped],
    providers: [
      { provide: "child", useFactory: () => new (class extends Doubler {})() },
      { provide: "same child", inject: ["child"], useFactory: (child: Doubler) => child },
      { provide: "nothing", useValue: null },
    ],
  }).compile();
  await app.init();
  expect([await server.client.call(double, 2), await server.client.call(job, 0)]).toEqual([4, "new"]);
  await app.close();
});

test.each([
  [false, [0, 0]],
  [["video"], [0, 1]],
])("with autoStart %j, the other workers wait for start()", async (autoStart, expected) => {
  class Video {
    @JobHandler(newJob(), { worker: "video" })
    run() {}
  }
  const workerOptions = { video: { client: server.client }, idle: {} };
  const app = await builder([Doubler, Video], { autoStart, workers: workerOptions }).compile();
  const workers = app.get(CorvoWorkers);
  const runs = [workers.get(), workers.get("video")].map((worker) => jest.spyOn(worker, "run").mock.calls);
  expect(() => workers.start()).toThrow("app.init()");
  await app.init();
  const { id } = await app.get(CorvoClient).enqueue(double, 3);
  expect(runs.map(({ length }) => length)).toEqual(expected);
  workers.start();
  expect(runs.map(({ length }) => length)).toEqual([1, 1]);
  expect((await server.client.finished(id)).result).toBe(6);
  await app.close();
});

test("a handler with a pattern gets the jobs of a new queue", async () => {
  const { queue } = newJob();
  class Handlers {
    @JobHandler({ pattern: `${queue}.*` })
    run(n: number) {
      return n * 2;
    }
  }
  const app = await start([Handlers]);
  expect(await server.client.call(`${queue}.small`, 3)).toBe(6);
  await app.close();
});

test("an Observable fails its job, which reaches the logger and only that job's listeners", async () => {
  const job = newJob();
  const warn = jest.spyOn(Logger.prototype, "warn").mockImplementation();
  const error = jest.spyOn(Logger.prototype, "error").mockImplementation();
  class Handlers {
    @JobHandler(job)
    run() {
      return of(1);
    }
    @OnWorkerEvent("failed", job)
    @OnWorkerEvent("failed", "another queue")
    async failed({ status }: WorkerEventOf<"failed">) {
      throw new Error(status);
    }
  }
  const app = await start([Handlers]);
  await expect(server.client.call(job, 1)).rejects.toBeInstanceOf(CorvoError);
  await app.close();
  expect(warn).toHaveBeenCalledWith(expect.stringContaining("Handlers.run returned an Observable"));
  expect(error.mock.calls).toEqual([["The listener Handlers.failed failed: Error: dead", expect.any(String)]]);
});

test("a listener that several providers share is called once", async () => {
  const calls: string[] = [];
  class Listener {
    @OnWorkerEvent("acked")
    acked() {
      calls.push("shared");
    }
  }
  class Heir extends Listener {}
  class Own extends Listener {
    override acked() {
      calls.push("own");
    }
  }
  @Module({ providers: [Listener] })
  class Feature {}
  const app = await start([Doubler, Listener, Heir, Own], {}, [Feature]);
  await server.client.call(double, 1);
  await app.close();
  expect(calls.sort()).toEqual(["own", "shared"]);
});

test("a schedule leaves the server with its worker's last handler, and can move to another worker", async () => {
  const job = defineJob("nightly", { schedule: { cron: "0 3 * * *" } });
  for (const [worker, expected] of [
    ["default", "main"],
    ["other", "other"],
    [undefined, undefined],
  ]) {
    class Handlers {
      @JobHandler(job, { worker: worker ?? "default" })
      run() {}
    }
    // The second deploy adds the other worker.
    const other = { scheduleSet: "other", ...(!worker && { retired: true }) };
    const workers: CorvoModuleOptions["workers"] = worker === "default" ? {} : { other };
    const main = { scheduleSet: "main", ...(worker !== "default" && { retired: true }) };
    const app = await start(worker ? [Handlers] : [], { worker: main, workers });
    while ((await server.client.schedules.get("nightly").catch(() => undefined))?.set !== expected)
      await new Promise((resolve) => setTimeout(resolve, 20));
    await app.close();
  }
});

test("a process without a worker's handlers must say what becomes of its schedule set", async () => {
  const worker = { scheduleSet: "shared" };
  const question = /"default".*no handlers.*autoStart.*retired/;
  await expect(start([], { worker })).rejects.toThrow(question);
  await expect(start([], { worker, autoStart: ["default"] })).rejects.toThrow(question);
  await expect(start([Doubler], { workers: { video: worker } })).rejects.toThrow(/"video".*no handlers/);
  const retired = { ...worker, retired: true };
  await expect(start([Doubler], { worker: retired })).rejects.toThrow("is retired, but has handlers");
  await (await start([], { worker, autoStart: false })).close();
  await (await start([])).close();
});

test("a worker that the server rejects is reported", async () => {
  jest.spyOn(Logger.prototype, "error").mockImplementation();
  class Scheduled {
    @JobHandler(defineJob("scheduled", { schedule: { cron: "never" } }))
    run() {}
  }
  const failure = deferred<unknown>();
  const app = await start([Scheduled], { worker: { scheduleSet: "app" }, onFatalError: failure.resolve });
  expect(await failure.promise).toMatchObject({ code: "invalid_argument" });
  await app.close();
});

test("a test can replace the client, and workers start only if it is a real one", async () => {
  for (const client of [recorder(), { enqueue: jest.fn() }, server.client]) {
    const app = await builder([Doubler], { url: "http://127.0.0.1:1" })
      .overrideProvider(CorvoClient)
      .useValue(client)
      .compile();
    const worker = app.get(CorvoWorkers).get();
    const run = jest.spyOn(worker, "run");
    await app.init();
    expect((await work(worker, double, 4)).result).toBe(8);
    if (client === server.client) expect(await server.client.call(double, 5)).toBe(10);
    else expect(run).not.toHaveBeenCalled();
    await app.close();
  }
  await server.client.serverInfo(); // Nest has not closed a client that it does not own.
});

test("a mistake in the configuration keeps the application from starting", async () => {
  class Second extends Doubler {}
  @Injectable({ scope: Scope.REQUEST })
  class Listener {
    @OnWorkerEvent("acked")
    acked() {}
  }
  class Video {
    @JobHandler(double, { worker: "video" })
    run() {
      return 0;
    }
  }
  const worker = { scheduleSet: "app" };
  await expect(start([Doubler, Video], { workers: { video: {} } })).rejects.toThrow(/Video.run.*already has a handler/);
  await (await start([Doubler, Video], { workers: { video: { client: server.client } } })).close();
  await expect(start([Doubler, Second])).rejects.toThrow(/Second.run.*already has a handler/);
  await expect(start([Listener])).rejects.toThrow(/Listener.acked.*singleton/);
  await expect(start([], { autoStart: ["video"] })).rejects.toThrow('Unknown worker "video"');
  await expect(start([], { autoStart: "false" as never })).rejects.toThrow("Invalid autoStart");
  await expect(start([], { connection: {} } as never)).rejects.toThrow('Unknown option "connection"');
  await expect(start([], { worker, workers: { video: worker } })).rejects.toThrow("Two workers");
  const remote = { ...worker, client: server.client };
  await expect(start([], { workers: { audio: remote, video: remote } })).rejects.toThrow("Two workers");
  await expect(start([], {}, [CorvoModule.forRoot()])).rejects.toThrow("more than once");
});
