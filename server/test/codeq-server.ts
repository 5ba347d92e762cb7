import { ArtifactSpace } from "../src/codeq/artifact-space.js";
import { resolveServerOptions, type ServerOptions, startServer } from "../src/index.js";
import { cleanUps } from "./clean-up.js";
import { temporaryDirectory } from "./harness.js";
import { type Answer, Rest } from "./rest.js";
import { smallFiles } from "./small-files.js";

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

export interface CodeqServer {
  url: string;
  port: number;
  dir: string;
  rest: Rest;
  as(token: string): CodeqClient;
  /** Of the streams, if the settings open them. */
  streamPorts: number[];
  /** The number of claims that wait for a task. */
  waitingClaims(): Promise<number>;
  stop(): Promise<void>;
}

/** A server with the settings of codeQ, in this process. */
export async function serveCodeq(
  env: Record<string, string> = testTokens,
  flags: Record<string, string> = {},
  dir = temporaryDirectory(),
  change: (options: ServerOptions) => ServerOptions = (options) => options,
): Promise<CodeqServer> {
  const given = {
    bind: "127.0.0.1:0",
    "data-dir": dir,
    ...smallFiles,
    "webhook-allow-private": "true",
  };
  const silent = (): void => {};
  const streamPorts: number[] = [];
  const debug = (message: string, fields?: Record<string, unknown>): void => {
    if (message.includes("codeQ's streams")) streamPorts.push(Number(fields?.port));
  };
  const log = { debug, info: silent, warn: silent, error: silent };
  const server = await startServer(change(resolveServerOptions({ ...given, ...flags }, env)), log);
  const { port } = server.address;
  const rest = new Rest(port);
  let stopped: Promise<void> | undefined;
  const stop = (): Promise<void> => {
    rest.close();
    return (stopped ??= server.stop());
  };
  cleanUps.push(stop);
  const waitingClaims = async (): Promise<number> =>
    Number(/^corvo_fetch_waiters (\d+)/m.exec((await rest.get("metrics")).text)?.[1]);
  const as = (token: string): CodeqClient => new CodeqClient(rest, token);
  return { url: `http://127.0.0.1:${port}`, port, dir, rest, as, streamPorts, waitingClaims, stop };
}
