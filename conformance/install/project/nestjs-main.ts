// A NestJS application that gets SIGTERM during a job. With the argument `rejected`, the server rejects its worker.
// With `tracked`, the application also catches unhandled rejections. With `listener`, a listener stops the workers.
import { once } from "node:events";
import { createServer } from "node:net";
import { CorvoClient, defineJob } from "@corvo/sdk";
import { CorvoModule, CorvoWorkers, JobHandler, OnWorkerEvent } from "@corvo/sdk/nestjs";
import { Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";

const mode = process.argv[2];
const isRejected = mode === "rejected" || mode === "tracked";
if (mode === "tracked") process.on("unhandledRejection", () => console.log("tracked"));
const job = defineJob<void>(`shutdown-${process.pid}`, isRejected ? { schedule: { cron: "never" } } : {});
const worker = { scheduleSet: "app", shutdownTimeoutMs: mode === "listener" ? 0 : 120_000 };

@Module({ imports: [CorvoModule.forRoot({ worker })] })
class AppModule {
  constructor(
    readonly corvo: CorvoClient,
    readonly workers: CorvoWorkers,
  ) {}

  @JobHandler(job)
  async run() {
    if (mode === "listener") return;
    process.kill(process.pid, "SIGTERM");
    // A listener for SIGTERM would change how the process reacts to it, so this waits for a later signal.
    await Promise.all([once(process, "SIGWINCH"), process.kill(process.pid, "SIGWINCH")]);
    await this.corvo.enqueue("follow-up", 1);
  }

  @OnWorkerEvent("acked")
  async acked() {
    if (mode === "listener") await this.workers.stop();
    console.log("completed");
  }

  onModuleDestroy() {
    console.log("destroyed");
  }
}

void NestFactory.createApplicationContext(AppModule, { logger: false }).then(async (app) => {
  if (mode !== "listener" && mode !== "tracked") createServer().listen(0, "127.0.0.1");
  if (mode === "hooks") app.enableShutdownHooks();
  if (!isRejected) await app.get(CorvoClient).enqueue(job, undefined);
});
