import { setMaxListeners } from "node:events";
import { hostname } from "node:os";
import { CorvoClient } from "./client.js";
import type { RetryOptions } from "./client-options.js";
import { openTransport, type TlsOptions, tlsOf, urlsOf } from "./node-transport.js";
import type { Credentials } from "./transport-options.js";

export type { TlsOptions } from "./node-transport.js";

export interface ConnectOptions extends Credentials, RetryOptions {
  /**
   * Of a server, or of several servers of one cluster, also as one text with commas: another one is used when one does not answer. Default
   * `CORVO_SERVER`, else `http://localhost:8080`.
   */
  url?: string | readonly string[];
  /** For servers with `https`. */
  tls?: TlsOptions;
  /** Sent as `X-API-Key`. Default `CORVO_API_KEY`. */
  apiKey?: string;
  /** Namespace to work in, for those who may choose; it must exist. Default `CORVO_NAMESPACE`, else the key's own. */
  namespace?: string;
}

/**
 * A client over HTTP/2 for Node: one connection, opened by the first call, reopened when it breaks. An idle connection does not keep the
 * process alive; `close` ends it at once.
 */
export function connect(options: ConnectOptions = {}): CorvoClient {
  const urls = urlsOf(options.url ?? process.env.CORVO_SERVER ?? "http://localhost:8080");
  const apiKey = options.apiKey ?? process.env.CORVO_API_KEY;
  const namespace = options.namespace ?? process.env.CORVO_NAMESPACE;
  const connecting = { urls, tls: tlsOf(options.tls), bearerToken: options.bearerToken, apiKey, namespace };
  const { transport, close: onClose } = openTransport(connecting);
  // Every call that waits for its next try listens, and Node warns from the eleventh on.
  const onOpen = (closed: AbortSignal): void => setMaxListeners(0, closed);
  return new CorvoClient({ ...options, transport, connecting, onOpen, onClose });
}

let workers = 0;

/** `host:pid`, and from the second worker of a process on a number: tells workers apart. */
export function defaultWorkerId(): string {
  const number = ++workers;
  return `${hostname()}:${process.pid}${number > 1 ? `:${number}` : ""}`;
}
