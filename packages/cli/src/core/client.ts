// The CLI's HTTP client for the REST API. It finds each method's route in the generated table, adds credentials, applies
// timeouts and implements dry runs. It fails over to the next server only if the request was certainly not executed.

import http, { type ClientRequest, type IncomingMessage } from "node:http";
import { methods } from "@corvo/gen/corvo/cli.js";
import type { Responses } from "@corvo/gen/corvo/rest-types.js";
import { NotUtf8 } from "@corvo/protocol/saved-text";
import type { ConnectOptions } from "@corvo/sdk";
import { proxyFor } from "@corvo/sdk/proxy";
import { trustedCertificates, trustSystemCertificates } from "@corvo/server/outgoing";
import { readSavedText } from "@corvo/server/saved-file";
import { shortDuration } from "../text/format.js";
import { encodeObject, parseResponse } from "../text/json.js";
import { exitCodes, Failure, ServerError, usageFailure } from "./failure.js";
import {
  ConnectionFailure,
  connectionFailure,
  notTheApi,
  parseServerError,
  unknownOutcomeHint,
} from "./request-errors.js";

/** The name of a method of the API, for example `pauseQueue`. */
export type MethodName = keyof typeof methods;

/** The fields of a method's request, by their REST names. A value can be `RawJson`, and undefined values are omitted. */
export type ApiRequest<M extends MethodName> = {
  [Name in (typeof methods)[M]["fields"][number]["name"] | "request_id" | "min_index"]?: unknown;
};

export interface ApiResponse<Body = unknown> {
  status: number;
  /** The body exactly as the server sent it. */
  bytes: Buffer;
  text: string;
  /** The parsed body. Parsing can change numbers, so payloads and fencing tokens must be taken from `text`. */
  readonly body: Body;
  /** The `Date` header, which has the time on the server's clock. */
  date?: string;
  /** The `Corvo-Log-Index` header. A later read that passes it as `min_index` includes all that this response does. */
  logIndex?: number;
}

export interface ClientOptions {
  /**
   * Server URLs, such as `http://localhost:8080`. If a server is unreachable, starting or stopping, the next one is
   * tried.
   */
  servers: readonly string[];
  /** The API key. If it is empty, the client calls `token` instead. */
  apiKey: string;
  /** Returns the user's single sign-on token for a server, or undefined if the user has not signed in. */
  token?: (server: string) => Promise<string | undefined>;
  /** Certificates for `https` servers. */
  tls?: CertificateFiles;
  /** The namespace of all requests. If it is empty, the server uses the API key's namespace. */
  namespace: string;
  /** Adds `validate_only` to every request that changes something, so that the server only checks it. */
  validateOnly: boolean;
  /** How long to wait for a response. */
  timeoutMs: number;
  /** If set, this is called with one log line for each request. */
  log?: (line: string) => void;
  /** Called for each response that a node gave from its own state, without a leader. */
  onStale?: (server: string) => void;
  /** Called with the header `Corvo-Warning`: the server has accepted a request, but some part of it has no effect. */
  onWarning?: (warning: string) => void;
}

export interface CallOptions {
  /** Whether to drop the server's warning, because the request contains nothing that the user has typed. */
  ignoresWarning?: boolean;
  /** How long the server may deliberately wait before it responds. This time is added to the timeout. */
  serverWaitMs?: number;
  /**
   * A shorter timeout for a connection that was used before, and may have gone silent since. It is only for callers that can
   * safely retry.
   */
  reusedTimeoutMs?: number;
  /** Sends no credentials, except any that are in `headers`. */
  anonymous?: boolean;
  /** Headers to send in addition to the default ones. */
  headers?: Readonly<Record<string, string>>;
  /** Aborts the request or the stream. */
  signal?: AbortSignal;
}

interface HttpRequest extends CallOptions {
  verb: string;
  /** The path, including the query. */
  path: string;
  body?: string;
}

const probeMsMax = 3000;

/** The URL, HTTP module and connection pool for one server. */
type Transport = Pick<typeof http, "request"> & { base: URL; agent: http.Agent };

/**
 * Calls Corvo's REST API, with one kept-alive connection for each concurrent request. It uses `node:http`, because
 * loading `fetch` takes 100 ms longer.
 */
export class Client {
  private readonly bases: readonly URL[];
  private current = 0;
  /** Connection pools, keyed by the server's origin. */
  private agents = new Map<string, http.Agent>();
  private hasCheckedServer = false;

  constructor(private readonly options: ClientOptions) {
    this.bases = options.servers.map((server) => serverUrl(server));
  }

  /** The URL of the server that gets the next request. */
  get server(): string {
    return this.base.href.replace(/\/+$/, "");
  }

  /** The URLs of all configured servers. */
  get servers(): string[] {
    return this.bases.map((base) => base.href.replace(/\/+$/, ""));
  }

  get hasKey(): boolean {
    return this.options.apiKey !== "";
  }

  /** The namespace that the user selected, or an empty string to use the API key's namespace. */
  get namespace(): string {
    return this.options.namespace;
  }

  private get base(): URL {
    return this.bases[this.current];
  }

  /** Returns a client that sends only this API key, or no credentials if it is empty. It shares this client's connections. */
  withApiKey(apiKey: string): Client {
    const client = new Client({ ...this.options, apiKey, token: undefined });
    client.agents = this.agents;
    return client;
  }

  /** Calls a method of the API. Throws a Failure if the server is unreachable or returns an error. */
  async call<M extends MethodName>(method: M, request: ApiRequest<M> = {}, options: CallOptions = {}) {
    return (await this.poll(method, request, options, undefined))!;
  }

  /**
   * Sends a long poll, and returns undefined if there is no response within `abortAfterMs`. The server notices the closed
   * connection and leases no job afterwards. If it leased a job at that very moment, that attempt fails when its lease
   * expires.
   */
  async poll<M extends MethodName>(method: M, request: ApiRequest<M>, options: CallOptions, abortAfterMs?: number) {
    const isDryRun = this.options.validateOnly && !("isRead" in methods[method]);
    if (isDryRun) await this.rejectOldServer();
    const encoded = encodeRequest(method, isDryRun ? { validate_only: true, ...request } : request, options);
    const response = await this.withFailover(() => this.exchange(encoded, abortAfterMs));
    return response as ApiResponse<Responses[M]> | undefined;
  }

  /** Sends a GET request to an endpoint that is not a method of the API, such as `/readyz`. */
  async get(path: string, options: CallOptions = {}): Promise<ApiResponse> {
    return (await this.withFailover(() => this.exchange({ ...options, verb: "GET", path })))!;
  }

  /** Sends a GET request without credentials to one node, which need not be among this client's servers. */
  async probe(server: string, path: string): Promise<ApiResponse> {
    const timeoutMs = Math.min(this.options.timeoutMs, probeMsMax);
    const client = new Client({ ...this.options, servers: [server], timeoutMs });
    return await client.get(path, { anonymous: true }).finally(() => client.close());
  }

  /** Sends a GET request, and returns the body as a stream. The timeout applies only to the response's headers. */
  async stream(path: string, options: CallOptions = {}): Promise<IncomingMessage> {
    return await this.withFailover(async () => {
      const response = await this.open({ ...options, verb: "GET", path }, (request) => request.end());
      if ((response.statusCode ?? 0) < 400) return response;
      throw parseServerError(await readResponse(response), this.server, path);
    });
  }

  /** Sends a POST request with a body of any length. The server gets ten extra minutes to respond. */
  async upload(path: string, query: Record<string, unknown>, parts: AsyncIterable<Uint8Array>): Promise<ApiResponse> {
    const target = path + queryOf({ ...query, validate_only: this.options.validateOnly || undefined });
    const headers = { "Content-Type": "application/octet-stream" };
    const response = await new Promise<ApiResponse>((resolve, reject) => {
      const send = async (request: ClientRequest): Promise<void> => {
        for await (const part of parts) {
          if (request.destroyed || request.writableEnded) return;
          if (!request.write(part)) await waitForDrain(request);
        }
        request.end();
      };
      this.open({ verb: "POST", path: target, headers, serverWaitMs: 600_000 }, (request) =>
        send(request).catch(reject),
      )
        .then(readResponse)
        .then(resolve, reject);
    });
    if (response.status >= 400) throw parseServerError(response, this.server, path);
    return response;
  }

  /** Throws if the server is a Corvo 0.3, which lists no features. It would carry out a dry run, even of a deletion. */
  private async rejectOldServer(): Promise<void> {
    if (this.hasCheckedServer) return;
    const { features = [], server_version: version } = (await this.call("getServerInfo")).body;
    if (features.length === 0)
      throw new Failure(
        exitCodes.failed,
        `--dry-run needs Corvo 0.5 or newer, but ${this.server} is version ${version || "unknown"}`,
        { hint: "nothing was sent; upgrade the server, or use the command line that came with it" },
      );
    this.hasCheckedServer = true;
  }

  /** Returns the options with which the SDK connects to the same servers as the same user. */
  async connectOptions(): Promise<ConnectOptions> {
    const { apiKey, namespace, timeoutMs, tls, token } = this.options;
    const { server } = this;
    const isSignedIn = apiKey === "" && (await token?.(server)) !== undefined;
    const bearerToken = isSignedIn ? async () => (await token?.(server)) ?? "" : undefined;
    const certificates = readCertificates(tls);
    // The SDK's heartbeat thread would not see what `trustSystemCertificates` adds in this thread.
    const needsAuthorities = !certificates.ca && this.bases.some(({ protocol }) => protocol === "https:");
    return {
      url: this.servers,
      apiKey,
      bearerToken,
      namespace: namespace || undefined,
      tls: needsAuthorities ? { ...certificates, ca: trustedCertificates().join("\n") } : certificates,
      requestTimeoutMs: timeoutMs,
    };
  }

  /** Sends the following requests to the next server. It is for callers that can safely retry after a timeout. */
  useNextServer(): void {
    this.current = (this.current + 1) % this.bases.length;
  }

  close(): void {
    for (const agent of this.agents.values()) agent.destroy();
  }

  /** TLS is loaded on demand, because it costs 10 ms at the start. */
  private async transport(): Promise<Transport> {
    const { base } = this;
    const isSecure = base.protocol === "https:";
    const { request, Agent } = isSecure ? await import("node:https") : http;
    const agent =
      this.agents.get(base.origin) ??
      new Agent({
        keepAlive: true,
        maxSockets: 16,
        proxyEnv: proxyEnvFor(base),
        ...(isSecure && readCertificates(this.options.tls)),
      });
    this.agents.set(base.origin, agent);
    if (isSecure && !this.options.tls?.ca) trustSystemCertificates();
    return { base, request, agent };
  }

  /**
   * Tries the next server if the current one certainly did not execute the request. When concurrent requests fail, only
   * the first one switches servers.
   */
  private async withFailover<T>(call: () => Promise<T>): Promise<T> {
    for (let left = this.bases.length; ; left--) {
      const { current, server } = this;
      try {
        return await call();
      } catch (error) {
        if (left <= 1 || !canFailOver(error)) throw error;
        if (current !== this.current) continue;
        this.useNextServer();
        this.options.log?.(`${server} is not reachable, trying ${this.server}`);
      }
    }
  }

  /** Sends a request to the current server, logs it, and throws if the response is an error. */
  private async exchange(request: HttpRequest, abortAfterMs?: number): Promise<ApiResponse | undefined> {
    const { verb, path } = request;
    const startedMs = performance.now();
    const log = (outcome: string) =>
      this.options.log?.(`${verb} ${this.server}${path} ${outcome} in ${Math.round(performance.now() - startedMs)} ms`);
    try {
      const response = await this.send(request, abortAfterMs);
      log(response ? String(response.status) : "given up");
      if (response && response.status >= 400) throw parseServerError(response, this.server, path);
      return response;
    } catch (error) {
      if (!(error instanceof ServerError)) log("failed");
      throw error;
    }
  }

  private async headers(options: HttpRequest): Promise<Record<string, string>> {
    const headers: Record<string, string> = { "Content-Type": "application/json", Accept: "application/json" };
    const { apiKey } = this.options;
    const token = apiKey || options.anonymous ? undefined : await this.options.token?.(this.server);
    if (apiKey && !options.anonymous) headers["X-API-Key"] = apiKey;
    if (token !== undefined) headers.Authorization = `Bearer ${token}`;
    if (this.options.namespace) headers["X-Corvo-Namespace"] = this.options.namespace;
    headers["X-Corvo-Namespace-Must-Exist"] = "1"; // Otherwise a typo would give an empty list or a new namespace.
    if (options.body !== undefined) headers["Content-Length"] = String(Buffer.byteLength(options.body));
    return { ...headers, ...options.headers };
  }

  /** Starts a request, lets `write` send its body, and resolves when the response's headers have arrived. */
  private async open(options: HttpRequest, write: (request: ClientRequest) => unknown): Promise<IncomingMessage> {
    const transport = await this.transport();
    const { base, agent } = transport;
    const { verb: method, path, signal } = options;
    let timeoutMs = this.options.timeoutMs + (options.serverWaitMs ?? 0);
    const headers = await this.headers(options);
    return await new Promise((resolve, reject) => {
      let sent = false;
      const request = transport.request(
        {
          method,
          agent,
          hostname: base.hostname.replace(/^\[|\]$/g, ""),
          port: base.port || (base.protocol === "https:" ? 443 : 80),
          path: base.pathname.replace(/\/+$/, "") + path,
          headers,
          signal,
        },
        (response) => {
          clearTimeout(timer);
          const status = response.statusCode ?? 0;
          const isPage = status < 300 && response.headers["content-type"]?.startsWith("text/html");
          if (isPage || (status >= 300 && status < 400)) {
            response.resume();
            return reject(notTheApi(this.server, status));
          }
          if (response.headers["corvo-stale"] === "true") this.options.onStale?.(this.server);
          const warning = response.headers["corvo-warning"];
          if (warning !== undefined && !options.ignoresWarning) this.options.onWarning?.(String(warning));
          resolve(response);
        },
      );
      if (request.reusedSocket) timeoutMs = Math.min(timeoutMs, options.reusedTimeoutMs ?? timeoutMs);
      const timer = setTimeout(() => {
        reject(
          new Failure(exitCodes.unreachable, `no response from ${this.server} within ${shortDuration(timeoutMs)}`, {
            hint: unknownOutcomeHint(method),
          }),
        );
        request.destroy();
      }, timeoutMs);
      request.on("finish", () => {
        sent = true;
      });
      request.on("error", (error) => {
        clearTimeout(timer);
        reject(
          signal?.aborted
            ? new Failure(exitCodes.interrupted, "interrupted")
            : connectionFailure(error, this.server, sent, method),
        );
      });
      write(request);
    });
  }

  /** Sends a request and reads the whole response. Returns undefined if `abortAfterMs` passes first. */
  private async send(options: HttpRequest, abortAfterMs: number | undefined): Promise<ApiResponse | undefined> {
    const timers: NodeJS.Timeout[] = [];
    return await new Promise<ApiResponse | undefined>((resolve, reject) => {
      const write = (request: ClientRequest): void => {
        const abort = (): void => {
          resolve(undefined);
          request.destroy();
        };
        if (abortAfterMs !== undefined) timers.push(setTimeout(abort, abortAfterMs));
        request.end(options.body);
      };
      const read = (response: IncomingMessage): void => {
        const timeOut = (): void => {
          const hint = unknownOutcomeHint(options.verb);
          reject(new Failure(exitCodes.unreachable, `${this.server} did not finish its response in time`, { hint }));
          response.destroy();
        };
        timers.push(setTimeout(timeOut, this.options.timeoutMs + (options.serverWaitMs ?? 0)));
        readResponse(response).then(resolve, (error) =>
          reject(connectionFailure(error, this.server, true, options.verb)),
        );
      };
      this.open(options, write).then(read, reject);
    }).finally(() => timers.forEach(clearTimeout));
  }
}

/** Distributes the fields of a request over the path, the query, the body and the headers of the method's route. */
function encodeRequest(method: MethodName, request: Record<string, unknown>, options: CallOptions): HttpRequest {
  const { request_id: requestId, ...fields } = request;
  const routes: readonly { verb: string; path: string; hasBody: boolean }[] = methods[method].routes;
  const parameter = /\{(\w+)\}/g;
  const route = routes.find(({ path }) =>
    [...path.matchAll(parameter)].every(([, name]) => fields[name] !== undefined),
  );
  if (route === undefined) throw new Error(`the request lacks a field of the path ${routes[0].path}`);
  const path = route.path.replace(parameter, (_, name: string) => {
    const value = String(fields[name]);
    fields[name] = undefined;
    return segment(value);
  });
  const headers = { ...(requestId ? { "Idempotency-Key": String(requestId) } : {}), ...options.headers };
  const optional = methods[method].fields.filter((field) => "optional" in field).map(({ name }) => name);
  const target = route.hasBody ? { path, body: encodeObject(fields) } : { path: path + queryOf(fields, optional) };
  return { ...options, ...target, verb: route.verb, headers };
}

/** Returns true if the request was not executed, so that it is safe to send it to another node. */
function canFailOver(error: unknown): boolean {
  return error instanceof ServerError
    ? ["UNAVAILABLE", "SHUTTING_DOWN"].includes(error.reason)
    : error instanceof ConnectionFailure;
}

/** Resolves when the stream accepts more data or has ended. */
function waitForDrain(request: ClientRequest): Promise<void> {
  return new Promise((resolve) => {
    const resume = (): void => {
      request.off("drain", resume);
      request.off("close", resume);
      resolve();
    };
    request.on("drain", resume).on("close", resume);
  });
}

async function readResponse(response: IncomingMessage): Promise<ApiResponse> {
  const chunks: Buffer[] = [];
  for await (const chunk of response) chunks.push(chunk);
  const { date, "corvo-log-index": index } = response.headers;
  const logIndex = index === undefined ? undefined : Number(index);
  return Object.assign(responseOf(Buffer.concat(chunks), response.statusCode), { date, logIndex });
}

/** Wraps a body as a response. Commands also use it to print data that they have assembled themselves. */
export function responseOf(content: Buffer | string, status = 200): ApiResponse {
  const text = content.toString();
  let parsed: unknown;
  return {
    status,
    bytes: typeof content === "string" ? Buffer.from(content) : content,
    text,
    get body() {
      return (parsed ??= parseResponse(text || "{}"));
    },
  };
}

/** Escapes a path segment as little as possible, because some servers compare paths without decoding them. */
function segment(name: string): string {
  return encodeURIComponent(name).replace(/%(3A|40|24|26|2B|2C|3B|3D)/g, (escaped) => decodeURIComponent(escaped));
}

/** Builds a query string such as `?limit=5`. Undefined values are left out, as are empty ones not in `mayBeEmpty`. */
export function queryOf(values: Readonly<Record<string, unknown>>, mayBeEmpty: readonly string[] = []): string {
  const given = Object.entries(values).filter(
    ([name, value]) => value !== undefined && (value !== "" || mayBeEmpty.includes(name)),
  );
  return given.length === 0 ? "" : `?${new URLSearchParams(given.map(([name, value]) => [name, String(value)]))}`;
}

/** Parses a server's address. Errors name `flag` as its source. */
export function serverUrl(given: string, flag = "--server"): URL {
  const text = /^[a-z][a-z0-9+.-]*:\/\//i.test(given) ? given : `http://${given}`;
  let url: URL;
  try {
    url = new URL(text);
  } catch {
    throw usageFailure(`${flag} "${given}" is not a valid URL`, "for example http://localhost:8080");
  }
  if (url.protocol !== "http:" && url.protocol !== "https:")
    throw usageFailure(`${flag} "${given}": only http:// and https:// are supported`);
  return url;
}

/** Paths of PEM files. By default, the client trusts the built-in authorities and sends no certificate. */
interface CertificateFiles {
  ca?: string | undefined;
  cert?: string | undefined;
  key?: string | undefined;
}

const certificateFlags = { ca: "--ca-cert", cert: "--client-cert", key: "--client-key" };

/** Reads the files and returns them as options for a TLS connection. */
function readCertificates(files: CertificateFiles = {}): { ca?: string; cert?: string; key?: string } {
  const read: { ca?: string; cert?: string; key?: string } = {};
  for (const name of ["ca", "cert", "key"] as const) {
    const path = files[name];
    if (!path) continue;
    try {
      read[name] = readSavedText(path);
    } catch (cause) {
      if (cause instanceof NotUtf8) throw usageFailure(cause.message, `pass a PEM file to ${certificateFlags[name]}`);
      const { code } = cause as NodeJS.ErrnoException;
      throw usageFailure(
        `${certificateFlags[name]} "${path}" cannot be read (${code})`,
        "pass the path of a readable PEM file",
      );
    }
  }
  return read;
}

/** Chooses the proxy by the SDK's rules instead of Node's, so that `corvo run` and the other commands take the same route. */
function proxyEnvFor(server: URL): http.ProxyEnv {
  try {
    const proxy = proxyFor(server)?.href;
    return { HTTP_PROXY: proxy, HTTPS_PROXY: proxy };
  } catch (cause) {
    throw usageFailure((cause as Error).message, "correct the variable, or unset it");
  }
}
