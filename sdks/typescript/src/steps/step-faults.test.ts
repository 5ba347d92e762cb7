// How a worker's steps behave when the server rejects, loses or delays their requests, and when the worker is stopped.
import { once } from "node:events";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { Code, ConnectError, type ServiceImpl } from "@connectrpc/connect";
import {
  StepAction,
  StepKind,
  type StepService,
  StepState,
  type StepUpdate,
  WaitTrigger,
} from "@corvo/gen/corvo/v1/step_pb.js";
import { expect, onTestFinished, test, vi } from "vitest";
import { Interrupted, type JobContext, outcome, type WorkerOptions } from "../index.js";
import { during, gate } from "../testing/events.js";
import { leased, make, serving } from "../testing/fake-worker.js";

const finished = (name: string, kind = StepKind.RUN) => ({ name, kind, state: StepState.COMPLETED });

/** The result of an update that the server accepts. */
const stored = ({ steps }: StepUpdate) => ({
  state: "active",
  attemptsLeft: 2,
  steps: steps.map(({ name, run, begin }) =>
    run ? finished(name) : { name, kind: begin ? StepKind.RUN : StepKind.WAIT, state: StepState.OPEN },
  ),
});

/** The result of an update for a job whose step "a" finished in an earlier execution. */
const replayed = (): object => ({ state: "active", attemptsLeft: 2, cursor: "1", steps: [finished("a")] });

interface Setup extends WorkerOptions {
  jobs?: object[];
  respond?: (update: StepUpdate) => object;
  listSteps?: ServiceImpl<typeof StepService>["listSteps"];
}

function start(
  program: (job: JobContext) => unknown,
  { jobs = [leased(1)], respond = stored, listSteps, ...options }: Setup,
) {
  const requests: StepUpdate[][] = [];
  const writeSteps = ({ updates }: { updates: StepUpdate[] }) => {
    requests.push(updates);
    return { results: updates.map(respond) };
  };
  const { worker, events } = make(
    {
      ...serving(jobs),
      steps: { writeSteps, listSteps },
      worker: {
        fail: ({ final }) => ({ status: final ? "dead" : "retrying" }),
        release: () => ({}),
        heartbeat: () => ({ jobs: { job_1: { status: "ok", stepsCursor: "newer" } } }),
      },
    },
    options,
  );
  worker.handle("q", (_, job) => program(job));
  const until: typeof events.until = (type, count) => during(worker, () => events.until(type, count));
  const writes = () => requests.flat().flatMap(({ steps }) => steps);
  return { worker, events, requests, writes, until };
}

test("jobs share a request, and an invalid update fails only its own job", async () => {
  const { events, requests, until } = start((job) => job.step("a", () => 1), {
    jobs: [1, 2, 3, 4].map((n) => leased(n)),
    respond(update) {
      if (update.jobId === "job_2") throw new ConnectError("invalid", Code.InvalidArgument);
      return stored(update);
    },
  });
  await until("acked", 3);
  expect(requests[0]).toHaveLength(4);
  expect(events.of("failed")).toMatchObject([{ job: { id: "job_2" }, status: "dead" }]);
});

test("an update is resent unchanged after an outage and while memory is full", async () => {
  const respond = vi.fn<(update: StepUpdate) => object>(stored);
  respond.mockImplementationOnce(() => {
    throw new ConnectError("down", Code.Unavailable);
  });
  respond.mockReturnValueOnce({ error: { reason: "MEMORY_FULL" }, action: StepAction.RESEND });
  const { requests, until } = start((job) => job.step("a", Math.random), { respond });
  await until("acked");
  expect(requests.slice(0, 3)).toEqual(Array(3).fill(requests[0]));
});

test("a lost lease frees the slot, and the handler cannot mistake it for a failed step", async () => {
  const caught = vi.fn();
  const { events, until } = start((job) => job.step("a", () => 1).catch(caught), {
    ...{ jobs: [leased(1), leased(2)], concurrency: 1, prefetch: 1 },
    respond: (update) => (update.jobId === "job_1" ? { error: { reason: "STALE_FENCE" } } : stored(update)),
  });
  await until("acked");
  expect(events.aboutJobs).toEqual(["started", "lease_lost", "started", "acked"]);
  expect(caught.mock.calls).toEqual([[expect.any(Interrupted)]]);
});

/** Keeps a job's time limit from passing until the test advances the timers. */
function stopTimers(): void {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
}

test("finally runs after the grace period if a step's function ignores the time limit", async () => {
  stopTimers();
  const [running, cleanUp] = [gate(), vi.fn()];
  const { worker, events } = start((job) => job.step("a", () => new Promise(() => running.open())).finally(cleanUp), {
    jobs: [leased(1, { timeLimitMs: 5n })],
    stuckGraceMs: 10,
  });
  await during(worker, async () => {
    await running.promise;
    await vi.advanceTimersByTimeAsync(14);
    expect(cleanUp).not.toHaveBeenCalled();
    await vi.advanceTimersByTimeAsync(1);
    vi.useRealTimers();
  });
  expect(cleanUp).toHaveBeenCalledOnce();
  expect(events.aboutJobs).toEqual(["started", "lease_lost", "stuck"]);
});

test("a function does not start, and finally runs, if the time limit passes while the step is announced", async () => {
  stopTimers();
  const [run, released] = [vi.fn(), gate()];
  const { worker, events } = start((job) => job.step("a", run).finally(() => released.open()), {
    jobs: [leased(1, { timeLimitMs: 5n })],
    respond(update) {
      vi.advanceTimersByTime(5);
      return stored(update);
    },
  });
  await during(worker, () => released.promise.then(() => vi.useRealTimers()));
  expect([run.mock.calls, events.aboutJobs]).toEqual([[], ["started", "lease_lost"]]);
});

test("a suspension needs the fewest steps that free a branch, and its rejected retry is no error", async () => {
  const { events, requests, until } = start(
    (job) => Promise.all([job.callAll("a", "q", [1, 2, 3]), job.callAll("b", "q", [1, 2])]),
    {
      respond: (update) => (update.suspend ? { error: { reason: "WRONG_STATE" } } : stored(update)),
    },
  );
  await until("suspended");
  expect(requests.at(-1)).toMatchObject([{ suspend: { count: 2, steps: { length: 5 } } }]);
  expect(events.aboutJobs).toEqual(["started", "suspended"]);
});

test("a finished step does not run again if the node that lists the steps is behind", async () => {
  const run = vi.fn();
  await start((job) => job.step("a", run), {
    jobs: [leased(1, { stepsCursor: "1" })],
    listSteps: () => ({}),
    respond: vi.fn(replayed).mockReturnValueOnce({ state: "active", hasMore: true }),
  }).until("acked");
  expect(run).not.toHaveBeenCalled();
});

test("jobs that resume together get their records in one request", async () => {
  const listSteps = vi.fn(() => ({}));
  const jobs = [1, 2, 3].map((n) => leased(n, { stepsCursor: "1" }));
  const { requests, until } = start((job) => job.step("a", () => 1), { jobs, listSteps, respond: replayed });
  await until("acked", 3);
  expect(requests).toHaveLength(1);
  expect(listSteps).not.toHaveBeenCalled();
});

test("a heartbeat wakes a waiting branch while another step is running", async () => {
  const woken = gate();
  await start(
    async (job) => {
      void job.waitFor("go").then(() => woken.open());
      await job.step("a", () => 1);
      await job.step("b", () => job.progress({}).then(() => woken.promise));
    },
    {
      respond: (update) =>
        update.steps.length > 0 ? stored(update) : { state: "active", steps: [finished("go", StepKind.WAIT)] },
    },
  ).until("acked");
});

test.each([
  ["a shutdown", {}, "released"],
  ["the job's time limit", { timeLimitMs: 5n }, "lease_lost"],
] as const)("an error that %s causes is not recorded, even on the last attempt", async (_, job, last) => {
  stopTimers();
  const running = gate();
  const { events, writes, worker } = start(
    ({ step }) =>
      step("a", async ({ signal }) => {
        running.open();
        await once(signal, "abort");
        signal.throwIfAborted();
      }),
    { jobs: [leased(1, { attempt: 3, ...job })], shutdownTimeoutMs: 0 },
  );
  await during(worker, async () => {
    await running.promise;
    await vi.advanceTimersByTimeAsync(5);
    vi.useRealTimers();
  });
  expect([events.aboutJobs, writes().filter(({ run }) => run)]).toEqual([["started", last], []]);
});

test("a step that finishes during a shutdown is recorded, and the job is released before the next step", async () => {
  const running = gate();
  const { events, writes, worker } = start(
    async ({ step, signal }) => {
      await step("a", () => Promise.all([running.open(), once(signal, "abort")]).then(() => 1));
      await step("b", () => 1);
    },
    { shutdownTimeoutMs: 0 },
  );
  await during(worker, () => running.promise);
  expect([events.aboutJobs, writes()]).toMatchObject([
    ["started", "released"],
    [{ begin: true }, { name: "a", run: { resultJson: "1" } }],
  ]);
});

test("a sleep beside a running step continues at its deadline, without a heartbeat", async () => {
  const slept = gate();
  const open = { name: "nap", kind: StepKind.WAIT, state: StepState.OPEN, deadline: timestampFromMs(Date.now() + 50) };
  await start(
    (job) => Promise.all([job.sleep("nap", 50).then(() => slept.open()), job.step("a", () => slept.promise)]),
    {
      leaseSeconds: 86_400,
      jobs: [leased(1, { leaseDuration: 86_400 })],
      respond(update) {
        if (update.steps.length === 0) return { state: "active", steps: [finished("nap", StepKind.WAIT)] };
        return update.steps[0].wait ? { state: "active", steps: [open] } : stored(update);
      },
    },
  ).until("acked");
});

test("parallel steps report each handled failure once", async () => {
  const each = (job: JobContext, prefix: string, run: () => unknown) =>
    Promise.allSettled([1, 2, 3].map((n) => job.step(prefix + n, run)));
  const { requests, until } = start(
    (job) => each(job, "book", () => outcome.discard()).then(() => void each(job, "undo", () => 1)),
    {
      respond: (update) => ({
        ...stored(update),
        steps: update.steps.map(({ name, run, handled }, i) =>
          run?.error || handled
            ? { name, kind: StepKind.RUN, state: StepState.FAILED, handledVersion: Number(handled) }
            : stored(update).steps[i],
        ),
      }),
    },
  );
  await until("acked");
  expect(requests.flat().flatMap(({ steps }) => steps.filter(({ handled }) => handled))).toHaveLength(3);
});

test("a wait skips a signal with an integer that would be rounded", async () => {
  const { writes, until } = start((job) => job.waitFor("paid"), {
    respond(update) {
      const signal = { trigger: WaitTrigger.SIGNAL, finishedVersion: 2, resultJson: "9007199254740993" };
      return update.steps[0]?.wait ? { steps: [{ ...finished("paid", StepKind.WAIT), ...signal }] } : stored(update);
    },
  });
  await until("suspended");
  expect(writes()[1]).toMatchObject({ afterVersion: 2, skipSignal: expect.stringContaining("9007199254740993") });
});

test("a branch whose read uses the signal is reported as late, even if the suspension did not wait for it", async () => {
  const [read, reported] = [gate(), gate<StepUpdate>()];
  const branch = async ({ step, signal }: JobContext) => {
    await read.promise;
    signal.throwIfAborted();
    await step("send", () => 1);
  };
  const { worker, events } = start((job) => Promise.all([job.waitFor("reply"), branch(job)]), {
    respond(update) {
      if (update.lateMs > 0) reported.open(update);
      return stored(update);
    },
  });
  await during(worker, async () => {
    await events.until("suspended");
    read.open();
    expect(await reported.promise).toMatchObject({ steps: [], fence: 1n });
  });
});

test.each([
  [StepAction.SNOOZE, "released", {}],
  [StepAction.FAIL, "failed", { status: "retrying" }],
  [StepAction.DISCARD, "failed", { status: "dead" }],
  [StepAction.LEASE_LOST, "lease_lost", {}],
] as const)("the action %d of a rejected update counts, whatever its reason", async (action, event, fields) => {
  const { events, until } = start((job) => job.sleep("a", 1), {
    respond: () => ({ error: { code: "unavailable", reason: "SOMETHING_NEW" }, action }),
  });
  await until(event);
  expect(events.of(event)).toMatchObject([fields]);
});

test("a failure is reported as handled only after the handler has awaited it, and before the next step runs", async () => {
  const { requests, until } = start(
    async (job) => {
      const ship = job.step("a", () => 1);
      await job.step("pack", () => 1);
      await job.step("label", () => 1);
      await ship.catch(() => job.step("refund", () => requests.flat().at(-1)?.steps[0].handled));
    },
    {
      jobs: [{ ...leased(1), stepsCursor: "1" }],
      respond: (update) =>
        update.steps.every(({ run }) => !run)
          ? { ...replayed(), steps: [{ ...finished("a"), state: StepState.FAILED }] }
          : stored(update),
    },
  );
  await until("acked");
  const writes = requests.flat().flatMap(({ steps }) => steps);
  expect(writes.map(({ name }) => name)).toEqual(["pack", "label", "a", "refund"]);
  expect(writes[3].run?.resultJson).toBe("true");
});
