// A REST server with canned responses, for tests that need responses which a real server does not give on demand, such
// as broken connections, missing leaders and exact timestamps. examples.system.test.ts and conformance/cli use a real server.
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { afterAll, beforeAll, beforeEach } from "vitest";
import { type Outcome, runCli, type Surroundings, shellWords } from "./run-cli.js";
import { addUsualResponses } from "./usual-responses.js";

export interface Seen {
  method: string;
  /** Path and query as received. */
  path: string;
  headers: IncomingMessage["headers"];
  body: string;
}

/** A fixed body, or a function that controls the connection. */
type Reply = { status: number; text: string } | ((seen: Seen, response: ServerResponse) => void);

/** A REST server with fixed responses by method and path. Records all requests. */
export class FakeServer {
  readonly seen: Seen[] = [];
  /** Connections that closed before the response was written. */
  abandoned = 0;
  url = "";
  private readonly server: Server;
  private readonly replies = new Map<string, Reply>();

  constructor() {
    this.server = createServer((request, response) => void this.serve(request, response));
  }

  async start(): Promise<this> {
    await new Promise<void>((resolve) => this.server.listen(0, "127.0.0.1", resolve));
    this.url = `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
    return this;
  }

  async stop(): Promise<void> {
    this.server.closeAllConnections();
    await new Promise((resolve) => this.server.close(resolve));
  }

  /** `route`: for example `POST /api/v1/enqueue`. Text is sent unchanged, other bodies as JSON with a newline. */
  on(route: string, status: number, body: unknown): this {
    this.replies.set(route, { status, text: typeof body === "string" ? body : `${JSON.stringify(body)}\n` });
    return this;
  }

  onCall(route: string, reply: (seen: Seen, response: ServerResponse) => void): this {
    this.replies.set(route, reply);
    return this;
  }

  reset(): void {
    this.seen.length = 0;
    this.abandoned = 0;
    this.replies.clear();
    addUsualResponses(this);
  }

  private async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    const seen: Seen = {
      method: request.method ?? "",
      path: request.url ?? "",
      headers: request.headers,
      body: Buffer.concat(chunks).toString(),
    };
    this.seen.push(seen);
    response.on("close", () => {
      if (!response.writableFinished) this.abandoned++;
    });
    const reply =
      this.replies.get(`${seen.method} ${seen.path}`) ?? this.replies.get(`${seen.method} ${seen.path.split("?")[0]}`);
    if (typeof reply === "function") return reply(seen, response);
    response.writeHead(reply?.status ?? 404, { "Content-Type": reply ? "application/json" : "text/plain" });
    response.end(reply?.text ?? "404 page not found\n");
  }
}

/** Starts a fake server for the tests of one file, and resets it before each test. `env` applies to every command. */
export function fakeCli(env: Record<string, string> = {}) {
  const server = new FakeServer();
  beforeAll(() => server.start());
  afterAll(() => server.stop());
  beforeEach(() => server.reset());

  /** Runs a line against the fake server, through a pipe unless `tty`. */
  const corvo = (line: string | readonly string[], around: Surroundings = {}): Promise<Outcome> => {
    const argv = typeof line === "string" ? shellWords(line) : line;
    return runCli(argv, { ...around, env: { CORVO_SERVER: server.url, ...env, ...around.env } });
  };
  /** Method, path and body of each call that the server has received. */
  const calls = (): string[] =>
    server.seen.map((call) => `${call.method} ${call.path}${call.body && call.body !== "{}" ? ` ${call.body}` : ""}`);
  return { server, corvo, calls };
}
