// Parses the flags of `corvo bench`, and runs the benchmark.
import { parseArgs } from "node:util";
import { type BenchOptions, bench, compareBench, presetValues, readBenchReport } from "./bench.js";

const help = `Measure a running server's throughput and latency for enqueueing and processing jobs.

Usage: corvo bench [options]

Options:
  --server URL             server URL (env: CORVO_SERVER; default: http://localhost:8080)
  --api-key KEY            API key to authenticate with (env: CORVO_API_KEY)
  -n, --namespace NAME     namespace to use (env: CORVO_NAMESPACE; default: the API key's namespace)
  --context NAME           saved connection settings to use (env: CORVO_CONTEXT; default: the current context)
  --protocol P             rpc (streaming), http (REST) or matrix (both) (default: rpc)
  --jobs N                 number of jobs to enqueue and process (default: 10000)
  --concurrency N          number of producers, and of streams per worker (default: 10)
  --workers N              number of workers (default: 1)
  --worker-queues          give each worker its own queue
  --repeats N              number of times to run the benchmark (default: 1)
  --repeat-pause MS        pause between runs, in milliseconds (default: 0)
  --queue NAME             queue to use, whose jobs are deleted; it must be bench or start with "bench." (default: bench.q)
  --enqueue-batch-size N   jobs per enqueue request (default: 64)
  --fetch-batch-size N     jobs per fetch request (default: 64)
  --ack-batch-size N       jobs per acknowledgement request (default: 64)
  --work-duration MS       simulated work per job, in milliseconds (default: 0)
  --payload-bytes N        payload size in bytes, up to 200000; 2 sends an empty object (default: 200)
  --combined               run producers and workers at the same time, not one after the other
  --preset NAME            start from a preset: single-node, cluster or failure; other flags override it
  --save FILE              save the report as JSON
  --compare FILE           compare the results with a saved report
  --with FILE              with --compare, use this saved report instead of running the benchmark
  -y, --yes                allow a context that is marked as production
  -o, --output json        print the report as JSON, and send the readable summary to standard error

Examples:
  corvo bench                                              10,000 jobs against http://localhost:8080
  corvo bench --jobs 500000 --concurrency 16 --combined    producers and workers at the same time
  corvo bench --protocol http --save before.json           use REST, and save the report for --compare

The load runs at full speed. The percentiles show how long the requests for a batch of jobs take, and not how long a job
waits in its queue. cv is the standard deviation of those times divided by their mean. The lines that start with srv
describe the server: its CPU use, its memory, and the 99th percentile of its garbage collection pauses.

In a cluster, the load goes to the leader, whichever node you name. If the server has several shards and you are an
admin, the load is divided among the namespaces bench-0, bench-1 and so on, one in each shard. They remain afterwards.
With --namespace, only that namespace gets load. The benchmark fails if the server confirms no job for 10 seconds.

To compare Corvo with other job queues, run npm run bench in a checkout.
`;

type Options = BenchOptions & { json: boolean };

/** Where the benchmark prints. */
export interface Output {
  stdout(text: string): void;
  stderr(text: string): void;
}

const processOutput: Output = {
  stdout: (text) => void process.stdout.write(text),
  stderr: (text) => void process.stderr.write(text),
};

/** Runs `corvo bench`. The exit code is 0 if every job was confirmed, 2 for invalid flags, and 1 otherwise. */
export async function runBench(argv: readonly string[], output = processOutput, stallMs = 10_000): Promise<number> {
  let options: Options;
  try {
    const read = readOptions(argv, output);
    if (!read) {
      output.stdout(help);
      return 0;
    }
    options = { ...read, stallMs };
  } catch (cause) {
    output.stderr(`error: ${(cause as Error).message}\nhint:  corvo bench --help\n`);
    return 2;
  }
  try {
    if (options.compareWith !== "") {
      options.print(compareBench(readBenchReport(options.compare), readBenchReport(options.compareWith)));
      return 0;
    }
    const report = await bench(options);
    if (options.json) output.stdout(`${JSON.stringify(report, null, 2)}\n`);
    return 0;
  } catch (cause) {
    output.stderr(`error: ${(cause as Error).message}\n`);
    return 1;
  }
}

/** In Corvo 0.3, these flags are empty by default. */
const mayBeEmpty = ["api-key", "preset", "save", "compare"];

function readOptions(argv: readonly string[], output: Output): Omit<Options, "stallMs"> | undefined {
  const text = { type: "string" } as const;
  const yes = { type: "boolean" } as const;
  const { values } = parseArgs({
    args: [...argv],
    options: {
      server: text,
      "api-key": text,
      namespace: { ...text, short: "n" },
      // The command line has already applied these two.
      context: text,
      yes: { ...yes, short: "y" },
      protocol: text,
      jobs: text,
      concurrency: text,
      workers: text,
      "worker-queues": yes,
      repeats: text,
      "repeat-pause": text,
      queue: text,
      "enqueue-batch-size": text,
      "fetch-batch-size": text,
      "ack-batch-size": text,
      "work-duration": text,
      "payload-bytes": text,
      combined: yes,
      preset: text,
      save: text,
      compare: text,
      with: text,
      output: { ...text, short: "o" },
      help: { ...yes, short: "h" },
    },
  });
  if (values.help) return undefined;
  for (const [name, value] of Object.entries(values))
    if (String(value).trim() === "" && !mayBeEmpty.includes(name))
      throw new Error(`--${name} is empty; give it a value, or leave it out`);
  if (values.with !== undefined && values.compare === undefined) throw new Error("--with needs --compare");
  const preset = oneOf("preset", values.preset ?? "", ["", "single-node", "cluster", "failure"] as const);
  const base = presetValues(preset);
  const json = oneOf("output", values.output ?? "table", ["table", "json"] as const) === "json";
  return {
    server: values.server ?? process.env.CORVO_SERVER ?? "http://localhost:8080",
    apiKey: values["api-key"] ?? process.env.CORVO_API_KEY ?? "",
    namespace: values.namespace ?? process.env.CORVO_NAMESPACE ?? "",
    protocol: oneOf("protocol", values.protocol ?? "rpc", ["rpc", "http", "matrix"] as const),
    jobs: whole("jobs", values.jobs, base.jobs ?? 10_000, 1, 1e9),
    concurrency: whole("concurrency", values.concurrency, base.concurrency ?? 10, 1, 4096),
    workers: whole("workers", values.workers, base.workers ?? 1, 1, 1024),
    workerQueues: values["worker-queues"] ?? base.workerQueues ?? false,
    repeats: whole("repeats", values.repeats, 1, 1, 1000),
    repeatPauseMs: whole("repeat-pause", values["repeat-pause"], 0, 0, 3_600_000),
    queue: benchQueue(values.queue ?? "bench.q"),
    enqueueBatchSize: whole("enqueue-batch-size", values["enqueue-batch-size"], 64, 1, 10_000),
    fetchBatchSize: whole("fetch-batch-size", values["fetch-batch-size"], 64, 1, 10_000),
    ackBatchSize: whole("ack-batch-size", values["ack-batch-size"], 64, 1, 10_000),
    workDurationMs: whole("work-duration", values["work-duration"], base.workDurationMs ?? 0, 0, 3_600_000),
    payloadBytes: whole("payload-bytes", values["payload-bytes"], 200, 2, 200_000),
    combined: values.combined ?? false,
    preset,
    save: values.save ?? "",
    compare: values.compare ?? "",
    compareWith: values.with ?? "",
    print: (line) => output[json ? "stderr" : "stdout"](`${line}\n`),
    json,
  };
}

/** Keeps the benchmark away from an application's queue, whose jobs it would delete or complete without running them. */
function benchQueue(name: string): string {
  if (/^bench(\.|$)/.test(name)) return name;
  throw new Error(
    `--queue "${name}" must start with "bench.", because the benchmark deletes the queue's jobs; use bench.${name}`,
  );
}

function oneOf<T extends string>(flag: string, value: string, allowed: readonly T[]): T {
  if (!(allowed as readonly string[]).includes(value))
    throw new Error(`--${flag}: "${value}" is not one of ${allowed.filter((a) => a !== "").join(", ")}`);
  return value as T;
}

function whole(flag: string, value: string | undefined, fallback: number, min: number, max: number): number {
  if (value === undefined) return fallback;
  const number = Number(value.replace(/ms$/, ""));
  if (!Number.isInteger(number) || number < min || number > max)
    throw new Error(`--${flag}: "${value}" is not a whole number from ${min} to ${max}`);
  return number;
}
