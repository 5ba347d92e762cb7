// A NestJS application that gets SIGTERM during a job. With the argument `rejected`, the server rejects its worker.
import { once } from "node:events";
import { createServer } from "node:net";
import { CorvoClient, defineJob } from "@corvo/sdk";
import { CorvoModule, JobHandler, OnWorkerEvent } from "@corvo/sdk/nestjs";
import { Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";

const mode = process.argv[2];
const job = defineJob<void>(`shutdown-${process.pid}`, mode === "rejected" ? { schedule: { cron: "never" } } : {});

@Module({ imports: [CorvoModule.forRoot({ worker: { scheduleSet: "app" } })] })
class AppModule {
  constructor(readonly corvo: CorvoClient) {}

  @JobHandler(job)
  async run() {
    process.kill(process.pid, "SIGTERM");
    // A listener for SIGTERM would change how the process reacts to it, so this waits for a later signal.
    await Promise.all([once(process, "SIGWINCH"), process.kill(process.pid, "SIGWINCH")]);
    await this.corvo.enqueue("follow-up", 1);
  }

  @OnWorkerEvent("acked")
  acked() {
    console.log("completed");
  }

  onModuleDestroy() {
    console.log("destroyed");
  }
}

void NestFactory.createApplicationContext(AppModule, { logger: false }).then(async (app) => {
  createServer().listen(0, "127.0.0.1");
  if (mode === "hooks") app.enableShutdownHooks();
  if (mode !== "rejected") await app.get(CorvoClient).enqueue(job, undefined);
});
