// Calls the REST API for the recording and its tests, and describes what a server contains.
import { setTimeout } from "node:timers/promises";
import type { TestServer } from "../../server/test/harness.js";
import { adminPassword } from "./recordings.js";

/** An admin's client for one namespace. Every call throws unless it succeeds. */
export class Api {
  private readonly headers: Record<string, string>;

  constructor(
    readonly server: TestServer,
    namespace?: string,
  ) {
    this.headers = { "X-API-Key": adminPassword, ...(namespace && { "X-Corvo-Namespace": namespace }) };
  }

  async call(method: string, path: string, body?: unknown) {
    const { status, json, text } = await this.server.rest.call(method, path, body, this.headers);
    if (status >= 300 || json?.results?.[0]?.error) throw new Error(`${method} ${path}: ${status} ${text}`);
    return json;
  }

  get = (path: string) => this.call("GET", path);
  put = (path: string, body: object) => this.call("PUT", path, body);
  post = (path: string, body: object = {}) => this.call("POST", path, body);

  add = async (queue: string, options: object = {}): Promise<string> =>
    (await this.post("enqueue", { queue, payload: {}, ...options })).job_id;

  /** Leases a job, or returns undefined if none of the queues has one. */
  async take(...queues: string[]): Promise<{ job_id: string; fence: number } | undefined> {
    const request = { queues, worker_id: "w1", hostname: "h1", timeout: 1 };
    const job = await this.server.timeOut(this.post("fetch", request));
    return job && { job_id: job.job_id, fence: job.fence };
  }

  /** Waits until a real worker has brought a job into a state, with an open step of this name if one is given. */
  async until(id: string, state: string, openStep?: string): Promise<void> {
    for (const endMs = performance.now() + 60_000; ; await setTimeout(5)) {
      const [job, { steps }] = [await this.get(`jobs/${id}`), await this.get(`jobs/${id}/steps`)];
      const isOpen = steps.some((step: Record<string, string>) => step.name === openStep && step.state === "open");
      if (job.state === state && (isOpen || openStep === undefined)) return;
      if (performance.now() > endMs) throw new Error(`the job is not ${state}: ${JSON.stringify({ job, steps })}`);
    }
  }

  async download(path: string): Promise<Uint8Array> {
    const response = await fetch(`${this.server.url}/api/v1/${path}`, { headers: this.headers });
    if (!response.ok) throw new Error(`GET ${path}: ${response.status} ${await response.text()}`);
    return response.bytes();
  }
}

/** The fields that describe the running server or its position in the log, and not its data. */
const transient = new Set([
  "log_index",
  "cursor",
  "lease_expires_at",
  "trend",
  "in_per_second",
  "out_per_second",
  "memory_bytes",
]);

export function withoutTransient(responses: object): Record<string, unknown> {
  const json = JSON.stringify(responses, function (this: object, name, value) {
    // A webhook's version is signed with the server's key, which a restore replaces.
    const isSigned = name === "version" && "has_secret" in this;
    return transient.has(name) || isSigned ? undefined : value;
  });
  return JSON.parse(json);
}

/** Returns the responses for these paths. A path in another namespace starts with its name and a space. */
export async function describe(server: TestServer, paths: readonly string[]): Promise<Record<string, unknown>> {
  const responses: Record<string, unknown> = {};
  for (const line of paths) {
    const [path, namespace] = line.split(" ").reverse();
    responses[line] = await new Api(server, namespace).get(path);
  }
  return withoutTransient(responses);
}
