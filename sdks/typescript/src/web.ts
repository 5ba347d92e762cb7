import { createConnectTransport } from "@connectrpc/connect-web";
import { CorvoClient } from "./client.js";
import type { RetryOptions } from "./client-options.js";
import { retryOptionNames } from "./connection.js";
import { checkOptions, type OptionNames } from "./option-names.js";
import { baseUrlOf, type Credentials, credentialNames, Identity, identify } from "./transport-options.js";

export * from "./common-exports.js";

export interface ConnectWebOptions extends Credentials, RetryOptions {
  /** Of the server, for example `location.origin`. */
  url: string;
  /** Default: the global one. */
  fetch?: typeof globalThis.fetch;
}

const connectOptionNames: OptionNames<ConnectWebOptions> = {
  url: true,
  fetch: true,
  ...credentialNames,
  ...retryOptionNames,
};

/**
 * A client for browsers and edge runtimes: needs `fetch` alone, speaks HTTP/1.1 or 2. Everything but `Worker`, whose streams no browser
 * can send: work by `fetch`, `ack`, `fail` and `heartbeat`.
 */
export function connectWeb(options: ConnectWebOptions): CorvoClient {
  checkOptions("connectWeb", options, connectOptionNames);
  const identity = new Identity(options);
  const transport = createConnectTransport({
    baseUrl: baseUrlOf(options.url),
    fetch: options.fetch,
    useBinaryFormat: true, // in JSON a message may be twice as large, and has a smaller limit
    interceptors: [identify(identity)],
  });
  const { timeoutMs, tries, backoff } = options;
  return new CorvoClient({ timeoutMs, tries, backoff, transport, onClose: identity.cancel });
}
