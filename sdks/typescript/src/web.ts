import { createConnectTransport } from "@connectrpc/connect-web";
import { CorvoClient } from "./client.js";
import type { RetryOptions } from "./client-options.js";
import { baseUrlOf, type Credentials, Identity, identify } from "./transport-options.js";

export * from "./common-exports.js";

export interface ConnectWebOptions extends Credentials, RetryOptions {
  /** Of the server, for example `location.origin`. */
  url: string;
  /** Default: the global one. */
  fetch?: typeof globalThis.fetch;
}

/**
 * A client for browsers and edge runtimes: needs `fetch` alone, speaks HTTP/1.1 or 2. Everything but `Worker`, whose streams no browser
 * can send: work by `fetch`, `ack`, `fail` and `heartbeat`.
 */
export function connectWeb(options: ConnectWebOptions): CorvoClient {
  const identity = new Identity(options);
  const transport = createConnectTransport({
    baseUrl: baseUrlOf(options.url),
    fetch: options.fetch,
    useBinaryFormat: true, // in JSON a message may be twice as large, and has a smaller limit
    interceptors: [identify(identity)],
  });
  return new CorvoClient({ ...options, transport, onClose: identity.cancel });
}
