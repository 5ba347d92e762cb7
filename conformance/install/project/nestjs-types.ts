// The decorators reject a method with the wrong signature. This file is compiled, and never run.
import { defineJob, type JobContext, outcome } from "@corvo/sdk";
import { CorvoModule, JobHandler, OnWorkerEvent, type PayloadOf, type WorkerEventOf } from "@corvo/sdk/nestjs";

const resize = defineJob<{ width: number }, string>("resize");
const digest = defineJob<string>("digest", { collect: { key: "all", size: 2 } });

// @ts-expect-error
CorvoModule.forRootAsync({ useFactory: () => ({ url: 1 }) });

export class Handlers {
  @JobHandler(resize)
  async right({ width }: PayloadOf<typeof resize>, _: JobContext<{ width: number }>) {
    return width > 0 ? width.toFixed() : outcome.discard();
  }
  @JobHandler(digest)
  items(items: PayloadOf<typeof digest>) {
    items.join();
  }
  @JobHandler("emails", { handlerTimeoutMs: 1 })
  byName(_: { to: string }, __: JobContext<{ to: string }>) {}
  @JobHandler({ pattern: "thumbnails.*" })
  byPattern(_: string, __: JobContext<string>) {}
  // @ts-expect-error
  @JobHandler(resize)
  wrongPayload({ width }: { width: string }) {
    return width;
  }
  // @ts-expect-error
  @JobHandler(resize)
  extraField({ file }: { width: number; file: string }) {
    return file;
  }
  // @ts-expect-error
  @JobHandler(resize)
  async wrongResult() {}
  // @ts-expect-error
  @JobHandler(digest)
  singleItem(_: string) {}
  // @ts-expect-error
  @OnWorkerEvent("acked")
  wrongEvent(_: WorkerEventOf<"failed">) {}
}
