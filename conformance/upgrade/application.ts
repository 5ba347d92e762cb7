// The application that keeps running during upgrade.proof.test.ts. It has a producer, and a worker in each language. All of
// them use the SDKs of the last release, with the default timeouts, retries and leases. Workers with the current SDKs join
// them later.
import { execFile } from "node:child_process";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import type { CorvoClient } from "@corvo/sdk";
import { expect } from "vitest";
import { cleanUps } from "../../server/test/clean-up.js";
import { type ClusterNode, until } from "../test/cluster/nodes.js";
import { startProgram } from "../test/cluster/scripts.js";
import type { Build } from "./builds.js";

/** The pause between two workflows. Each is about 15 commands. */
const paceMs = 200;
/** The events of a worker that mean no failure. After `connection_lost`, the SDK retries by itself. */
const harmlessEvents = new Set(["started", "acked", "suspended", "released", "connection_lost", "blocked"]);
/** This queue is paused until the end, so that the parents of its jobs stay suspended. */
const pausedQueue = "double-later";

/** Returns the command of each language's worker, and the variables that they need. */
async function prepareWorkers({ folder }: Build) {
  const source = (extension: string) => join(import.meta.dirname, `worker.${extension}`);
  // Node looks for the SDK next to the script.
  copyFileSync(source("mjs"), join(folder, "worker.mjs"));
  const python = await import(join(import.meta.dirname, "../../sdks/python/environment.mjs"));
  const { goTestEnvironment } = await import(join(import.meta.dirname, "../../tools/toolchain.mjs"));
  await promisify(execFile)("go", ["build", "-o", join(folder, "worker"), source("go")], {
    cwd: join(folder, "conformance/sdks/drivers/go"),
    env: { ...process.env, ...goTestEnvironment },
  });
  return {
    commands: {
      TypeScript: [process.execPath, join(folder, "worker.mjs")],
      Python: [await python.prepareRuntime(), "-u", source("py")],
      Go: [join(folder, "worker")],
    },
    env: { ...python.bytecodeCache, PYTHONPATH: join(folder, "sdks/python/src") },
  };
}

export class Application {
  /** The IDs of the workflows, by their numbers. */
  private readonly workflows: string[] = [];
  private workflowCount = 0;
  /** The IDs of the jobs that the workers have enqueued. */
  private readonly enqueued: string[] = [];
  private readonly suspended: string[] = [];
  /** The workflows that get their signals only at the end. */
  private readonly unsignalled: string[] = [];
  private readonly startedSteps = new Set<string>();
  /** How many steps each worker has started. */
  private readonly stepCounts: Record<string, number> = {};
  /**
   * The jobs for which a worker has reported `lease_lost`. If the response to a suspension is lost, the worker resends
   * it, and reports that event if the job has been fetched again by then. `finish` rules out the other causes.
   */
  private readonly lostLeases: string[] = [];
  private readonly failures: string[] = [];
  private isProducing = true;
  private producing: Promise<unknown> | undefined;

  private constructor(
    readonly corvo: CorvoClient,
    private readonly url: string,
  ) {}

  static async start(release: Build, nodes: readonly ClusterNode[]): Promise<Application> {
    const url = nodes.map((node) => node.url).join();
    const sdk: typeof import("@corvo/sdk") = await import(join(release.folder, "sdks/typescript/dist/index.mjs"));
    const application = new Application(sdk.connect({ url }), url);
    await application.corvo.pauseQueue(pausedQueue);
    await application.startWorkers("old", release);
    application.producing = application.produce().catch((error) => application.failures.push(`producer: ${error}`));
    cleanUps.push(async () => {
      application.isProducing = false;
      await application.corvo.close();
      await application.producing;
    });
    return application;
  }

  /** Starts a worker in each language with the SDKs of a build. All workers serve the same queues. */
  async startWorkers(label: string, build: Build): Promise<void> {
    const { commands, env } = await prepareWorkers(build);
    for (const [language, command] of Object.entries(commands)) {
      const worker = `${label} ${language}`;
      this.stepCounts[worker] = 0;
      startProgram(command, { ...env, CORVO_SERVER: this.url }, (line) => this.onLine(worker, line));
    }
  }

  /** Starts workflows that wait for a signal or a child until `finish` is called, and others that sleep for this long. */
  async suspendWorkflows(sleepMs: number): Promise<void> {
    for (let i = 0; i < 10; i++) {
      const [forSignal, ...others] = [
        await this.startWorkflow(0, "double"),
        await this.startWorkflow(0, pausedQueue),
        await this.startWorkflow(sleepMs, "double"),
      ];
      for (const id of others) await this.signal(id);
      this.unsignalled.push(forSignal);
      this.suspended.push(forSignal, ...others);
    }
    await until(async () => (await this.countSuspended()) === this.suspended.length);
  }

  /** Counts the workflows of `suspendWorkflows` that are suspended. */
  async countSuspended(): Promise<number> {
    const jobs = await Promise.all(this.suspended.map((id) => this.corvo.job(id)));
    return jobs.filter(({ state }) => state === "waiting").length;
  }

  /** Resolves when each worker has run more steps. */
  async makesProgress(): Promise<void> {
    const before = { ...this.stepCounts };
    await until(async () => {
      this.assertNoFailure();
      return Object.entries(before).every(([worker, count]) => this.stepCounts[worker] >= count + 3);
    });
  }

  assertNoFailure(): void {
    expect(this.failures).toEqual([]);
  }

  /** Lets all workflows finish, checks every job, and returns a summary. */
  async finish(): Promise<string> {
    const { corvo, workflows, enqueued } = this;
    this.isProducing = false;
    await this.producing;
    for (const id of this.unsignalled) await this.signal(id);
    await corvo.resumeQueue(pausedQueue);
    const completed = async (queue: string) => (await corvo.queue(queue)).completed;
    for (const [n, id] of workflows.entries()) {
      await until(async () => {
        this.assertNoFailure();
        const job = await corvo.job(id);
        if (job.state === "completed") expect(job.result).toBe(`${id} ${2 * n}`);
        return job.state === "completed";
      });
    }
    await until(async () => this.startedSteps.size === 2 * workflows.length && enqueued.length === workflows.length);
    for (const id of enqueued) await until(async () => (await corvo.job(id)).state === "completed");
    // Each workflow has enqueued one job and called one child. A higher count would mean a duplicate.
    expect(await completed("workflows")).toBe(workflows.length);
    expect((await completed("double")) + (await completed(pausedQueue))).toBe(2 * workflows.length);
    const undisturbed = { queue: "workflows", attempt: 1, errors: [], releaseReason: "" };
    for (const id of this.lostLeases) expect(await corvo.job(id), "a job with lease_lost").toMatchObject(undisturbed);
    this.assertNoFailure();
    return `${workflows.length} workflows have finished, with these steps by worker: ${JSON.stringify(this.stepCounts)}`;
  }

  private async produce(): Promise<void> {
    for (let i = 0; this.isProducing; i++) {
      // Some signals arrive during the sleep, and others when the workflow is waiting for them.
      const id = await this.startWorkflow((i * 137) % 1000, "double");
      await sleep(paceMs);
      await this.signal(id);
    }
  }

  private async startWorkflow(sleepMs: number, childQueue: string): Promise<string> {
    const n = this.workflowCount++;
    this.workflows[n] = (await this.corvo.enqueue("workflows", { n, sleepMs, childQueue })).id;
    return this.workflows[n];
  }

  private async signal(id: string): Promise<void> {
    await this.corvo.signal(id, "message", id);
  }

  /** No worker is killed here, so no step may start twice, whether or not it was recorded. */
  private onLine(worker: string, line: string): void {
    const [kind, name, jobId] = line.split(" ");
    if (kind === "enqueued") this.enqueued.push(name);
    else if (kind === "step") {
      if (this.startedSteps.has(name)) this.failures.push(`${worker}: the step ${name} has run again`);
      this.startedSteps.add(name);
      this.stepCounts[worker]++;
    } else if (name === "lease_lost") this.lostLeases.push(jobId);
    else if (!harmlessEvents.has(name)) this.failures.push(`${worker}: ${line}`);
  }
}
