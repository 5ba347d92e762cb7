// Starts and stops the search index's threads.

import { isSea } from "node:sea";
import { Worker } from "node:worker_threads";
import type { ArchiveLocation } from "@corvo/storage";
import { openPayloadChannel, type PayloadChannel, type PayloadServer } from "./payload-channel.js";

/** The threads' code is one bundled file (see server/build.mjs), even if a test runs this module from its source. */
const threadUrl = new URL("../dist/worker.mjs", import.meta.url);

/** Where a thread gets payloads from. */
export interface PayloadSources {
  /** The shard's data directory, and the archive in it. */
  archive: { dataDirectory: string; location: ArchiveLocation };
  serve: PayloadServer;
}

/** What `worker.ts` starts with. */
export interface ThreadData {
  role: "writer" | "reader";
  /** One shared number. When it is 1, the thread must give up its query and start nothing else. */
  ending: Int32Array;
  archive: PayloadSources["archive"];
  channel: PayloadChannel;
}

/** A thread that uses SQLite. Use `end`, because `terminate` lets a running query ignore its time limit (see `ExitGate`). */
export class ViewThread extends Worker {
  private readonly ending: Int32Array;
  private readonly exited = new Promise<void>((resolve) => this.once("exit", () => resolve()));

  constructor(role: ThreadData["role"], { archive, serve }: PayloadSources) {
    const ending = new Int32Array(new SharedArrayBuffer(4));
    // The bundle needs none of the process's options, and a module loader among them would slow down its start.
    // Node reads NODE_OPTIONS again for such a thread, even in the single executable, which otherwise ignores it.
    const env = isSea() ? { ...process.env, NODE_OPTIONS: "" } : process.env;
    const channel = openPayloadChannel(serve);
    super(threadUrl, {
      execArgv: [],
      env,
      workerData: { role, ending, archive, channel } satisfies ThreadData,
      transferList: [channel.port],
      // The thread's objects are short-lived, and V8 would otherwise keep up to 48 MiB for them.
      resourceLimits: { maxYoungGenerationSizeMb: 6 },
    });
    this.ending = ending;
  }

  /** Stops the thread, and resolves when it has exited. A running query stops at the next check of its time limit. */
  end(): Promise<void> {
    Atomics.store(this.ending, 0, 1);
    this.ref();
    this.postMessage(undefined); // This wakes an idle thread.
    return this.exited;
  }
}
