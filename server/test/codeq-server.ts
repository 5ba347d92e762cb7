import { ArtifactSpace } from "../src/codeq/artifact-space.js";
import { serve, type TestServer } from "./harness.js";
import type { Answer, Rest } from "./rest.js";
import { withoutSearch } from "./small-files.js";

const scopes = ["claim", "heartbeat", "abandon", "nack", "result", "subscribe"].map((name) => `codeq:${name}`);

/** A static token, as codeQ's settings have it. */
export function staticToken(token: string, more: object = {}): { type: string; config: object } {
  return { type: "static", config: { token, subject: token, scopes, eventTypes: ["*"], ...more } };
}

/** Settings for a producer, an administrator and two workers of each of two tenants. */
export const testTokens = {
  WEBHOOK_HMAC_SECRET: "between us",
  RESULT_WEBHOOK_BASE_BACKOFF_SECONDS: "1",
  PRODUCER_AUTH_PROVIDER: "multi",
  PRODUCER_AUTH_CONFIG: JSON.stringify({
    providers: [
      staticToken("producer"),
      staticToken("admin", { raw: { role: "Admin" } }),
      staticToken("producer-of-acme", { raw: { tid: "acme", role: "ADMIN" } }),
    ],
  }),
  WORKER_AUTH_PROVIDER: "multi",
  WORKER_AUTH_CONFIG: JSON.stringify({
    providers: [
      staticToken("worker"),
      staticToken("other-worker"),
      staticToken("only-mail", { eventTypes: ["MAIL"], scopes: ["codeq:claim"] }),
      staticToken("worker-of-acme", { raw: { tenantId: "acme" } }),
    ],
  }),
};

/** One token for producers, workers and administrators, as in codeQ's development stack. */
export const devToken = {
  PRODUCER_AUTH_PROVIDER: "static",
  PRODUCER_AUTH_CONFIG: JSON.stringify({ token: "dev-token", raw: { tid: "dev-tenant", role: "ADMIN" } }),
  ALLOW_PRODUCER_AS_WORKER: "true",
};

/** Where `storeArtifacts` puts files without a server. */
export function placeIn(directory: string, inCluster = false) {
  return { space: new ArtifactSpace(directory, "cluster", () => 1), namespace: "default", inCluster };
}

/** Calls the API of codeQ as one of its clients. */
export class CodeqClient {
  constructor(
    private readonly rest: Rest,
    private readonly token: string,
  ) {}

  call(method: string, path: string, body?: unknown, headers: Record<string, string> = {}): Promise<Answer> {
    const authorization = `Bearer ${this.token}`;
    return this.rest.call(method, `/v1/codeq/${path}`, body, { authorization, ...headers });
  }
  get = (path: string): Promise<Answer> => this.call("GET", path);
  post = (path: string, body?: unknown): Promise<Answer> => this.call("POST", path, body);

  /** Adds a task. Returns its ID. */
  async add(command: string, more: object = {}): Promise<string> {
    const { status, json, text } = await this.post("tasks", { command, payload: { n: 1 }, ...more });
    if (status !== 202) throw new Error(`create: ${status} ${text}`);
    return json.id;
  }

  /** Claims the next task of a command, which must be there. Returns its ID. */
  async take(command: string, leaseSeconds = 60): Promise<string> {
    const { status, json, text } = await this.post("tasks/claim", { commands: [command], leaseSeconds });
    if (status !== 200) throw new Error(`claim: ${status} ${text}`);
    return json.id;
  }
}

export interface CodeqServer extends TestServer {
  as(token: string): CodeqClient;
  /** The ports of the streams, if the settings open them. */
  streamPorts: number[];
}

/** The flags for a server that lists dead letters or cleans up, which needs the search index. */
export const withSearch = { "read-view": "true" };

/** Starts a server with codeQ's settings, given as environment variables. It has no search index unless `flags` ask for one. */
export async function serveCodeq(
  env: Record<string, string> = testTokens,
  flags: Record<string, string> = {},
  dir?: string,
): Promise<CodeqServer> {
  return asCodeqServer(await serve({ "webhook-allow-private": "true", ...withoutSearch, ...flags }, dir, { env }));
}

/** Adds codeQ's clients to a server that was started with codeQ's settings. */
export function asCodeqServer(server: TestServer): CodeqServer {
  const ready = server.lines.find((line) => line.includes("corvo server ready")) ?? "";
  const streamPorts = [...ready.matchAll(/_stream=\S+:(\d+)/g)].map(([, port]) => Number(port));
  return { ...server, streamPorts, as: (token) => new CodeqClient(server.rest, token) };
}
