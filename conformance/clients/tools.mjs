// General tools that use reflection or plain HTTP, no generated code. Each function processes jobs and resolves with
// pairs of [tool, job ID].
import { execFile } from "node:child_process";
import { promisify } from "node:util";

const exec = promisify(execFile);
const json = ["-H", "Content-Type: application/json"];

/** Enqueues, fetches and completes a job with a function that calls one method of WorkerService in JSON. */
async function job(way, queue, call) {
  const added = await call("Enqueue", { queue, payloadJson: '{"from":"a tool"}' });
  const fetched = await call("Fetch", { queues: [queue], workerId: way, leaseDuration: 15 });
  if (fetched.jobId !== added.jobId || fetched.payloadJson !== '{"from":"a tool"}')
    throw new Error(`${way} fetched ${JSON.stringify(fetched)}`);
  await call("Ack", { jobId: fetched.jobId, resultJson: '"done"', fence: fetched.fence });
  return [way, fetched.jobId];
}

async function output(program, args, input) {
  const running = exec(program, args, { timeout: 30_000 });
  running.child.stdin.end(input);
  return (await running).stdout;
}

export async function grpcurl(program, url, prefix) {
  const address = url.replace("http://", "");
  const services = (await output(program, ["-plaintext", address, "list"])).trim().split("\n");
  for (const name of ["corvo.v1.WorkerService", "grpc.health.v1.Health"])
    if (!services.includes(name)) throw new Error(`grpcurl list: ${services}`);
  const described = await output(program, ["-plaintext", address, "describe", "corvo.v1.EnqueueRequest"]);
  if (!described.includes("string queue = 1")) throw new Error(`grpcurl describe: ${described}`);
  const health = JSON.parse(await output(program, ["-plaintext", address, "grpc.health.v1.Health/Check"]));
  if (health.status !== "SERVING") throw new Error(`grpcurl health: ${health.status}`);
  const call = async (method, message) =>
    JSON.parse(
      await output(program, ["-plaintext", "-d", JSON.stringify(message), address, `corvo.v1.WorkerService/${method}`]),
    );
  // Two frames on one stream: grpcurl sends its standard input, then ends the request.
  const queue = `${prefix}-grpcurl-stream`;
  const frames = [
    { requestId: 1, enqueues: [{ queue, payloadJson: "{}" }] },
    { requestId: 2, queues: [queue], fetchCount: 1, waitMs: 5000 },
  ];
  const lines = await output(
    program,
    ["-plaintext", "-d", "@", address, "corvo.v1.WorkerService/StreamLifecycle"],
    frames.map((f) => JSON.stringify(f)).join("\n"),
  );
  const [added, fetched] = lines
    .trim()
    .split(/(?<=^\})\n/m)
    .map((text) => JSON.parse(text));
  if (fetched.jobs[0].jobId !== added.enqueuedJobIds[0]) throw new Error(`grpcurl's stream: ${lines}`);
  await call("AckBatch", {
    items: [{ jobId: fetched.jobs[0].jobId, resultJson: '"done"', fence: fetched.jobs[0].fence }],
  });
  return [await job("grpcurl", `${prefix}-grpcurl`, call), ["grpcurl-stream", fetched.jobs[0].jobId]];
}

/** Adds many jobs. They are fetched and completed in one call each. */
export async function ghz(program, url, prefix) {
  const count = 20;
  const queue = `${prefix}-ghz`;
  const args = ["--insecure", "--call", "corvo.v1.WorkerService/Enqueue", "-n", String(count), "-c", "4", "-O", "json"];
  const message = JSON.stringify({ queue, payloadJson: "{}" });
  const report = JSON.parse(await output(program, [...args, "-d", message, url.replace("http://", "")]));
  if (report.statusCodeDistribution?.OK !== count)
    throw new Error(`ghz: ${JSON.stringify([report.statusCodeDistribution, report.errorDistribution])}`);
  const call = async (method, body) => {
    const headers = { "content-type": "application/json" };
    const response = await fetch(`${url}/corvo.v1.WorkerService/${method}`, { method: "POST", headers, body });
    return response.json();
  };
  const { jobs } = await call("FetchBatch", JSON.stringify({ queues: [queue], count }));
  const items = jobs.map(({ jobId, fence }) => ({ jobId, fence, resultJson: '"done"' }));
  await call("AckBatch", JSON.stringify({ items }));
  return items.map(({ jobId }) => ["ghz", jobId]);
}

export async function buf(program, url, prefix) {
  const done = [];
  for (const protocol of ["connect", "grpc", "grpcweb"]) {
    const call = async (method, message) =>
      JSON.parse(
        await output(program, [
          "curl",
          "--protocol",
          protocol,
          "--http2-prior-knowledge",
          "-d",
          JSON.stringify(message),
          `${url}/corvo.v1.WorkerService/${method}`,
        ]),
      );
    done.push(await job(`buf-${protocol}`, `${prefix}-buf-${protocol}`, call));
  }
  return done;
}

export async function curl(program, url, prefix) {
  const post = async (path, message, ...more) => {
    const args = [
      "-sS",
      "--fail-with-body",
      "--max-time",
      "20",
      "-X",
      "POST",
      ...json,
      ...more,
      "-d",
      JSON.stringify(message),
      `${url}${path}`,
    ];
    return JSON.parse((await output(program, args)) || "{}");
  };
  const queue = `${prefix}-curl`;
  const added = await post("/api/v1/enqueue", { queue, payload: { from: "curl" } });
  const fetched = await post("/api/v1/fetch", { queues: [queue], worker_id: "curl", timeout: 15 });
  if (fetched.job_id !== added.job_id || fetched.payload.from !== "curl")
    throw new Error(`curl fetched ${JSON.stringify(fetched)}`);
  await post(`/api/v1/ack/${fetched.job_id}`, { result: "done", fence: fetched.fence });
  const rpc =
    (...more) =>
    (method, message) =>
      post(`/corvo.v1.WorkerService/${method}`, message, ...more);
  return [
    ["curl-rest", fetched.job_id],
    await job("curl-connect", `${queue}-connect`, rpc()),
    await job("curl-connect-h2c", `${queue}-h2c`, rpc("--http2-prior-knowledge")),
    await job("curl-connect-upgrade", `${queue}-upgrade`, rpc("--http2")),
  ];
}
