// The entry point of the package for browsers and edge runtimes.
import { createConnectTransport } from "@connectrpc/connect-web";
import { CorvoClient } from "./client/client.js";
import type { RetryOptions } from "./client/client-options.js";
import { retryOptionNames } from "./client/connection.js";
import { explainFailures } from "./core/foreign-errors.js";
import { checkOptions, type OptionNames } from "./core/option-names.js";
import { baseUrlOf, type Credentials, credentialNames, Identity, identify } from "./transport/transport-options.js";

// With this import, the compiler can name an administrative type in the declarations that it writes for an application.
import "./admin.js";

export * from "./client/common-exports.js";

/** The options of `connectWeb`. */
export interface ConnectWebOptions extends Credentials, RetryOptions {
  /** The server's URL, such as `location.origin`. */
  url: string;
  /** The `fetch` function that sends the requests. Default: the global `fetch`. */
  fetch?: typeof globalThis.fetch;
}

const connectOptionNames: OptionNames<ConnectWebOptions> = {
  url: true,
  fetch: true,
  ...credentialNames,
  ...retryOptionNames,
};

/**
 * Returns a client for browsers and edge runtimes, which needs only `fetch`. It has all the methods of the Node client.
 * `Worker` needs Node, so to process jobs here, call `client.fetch`, `heartbeat`, `ack` and `fail` yourself.
 */
export function connectWeb(options: ConnectWebOptions): CorvoClient {
  checkOptions("connectWeb", options, connectOptionNames);
  const identity = new Identity(options);
  const transport = createConnectTransport({
    baseUrl: baseUrlOf(options.url),
    fetch: withoutRedirects(options.fetch),
    useBinaryFormat: true, // in JSON a message may be twice as large, and has a smaller limit
    interceptors: [identify(identity), explainFailures(options.url)],
  });
  const { requestTimeoutMs, tries, backoff } = options;
  return new CorvoClient({ requestTimeoutMs, tries, backoff, transport, onClose: identity.cancel });
}

/**
 * Following a redirect could send the API key to another host. Connect prevents that with `redirect: "error"`, which
 * Cloudflare's workerd does not support.
 */
function withoutRedirects(send: typeof fetch | undefined): typeof fetch {
  return async (url, init) => {
    const response = await (send ?? fetch)(url, { ...init, redirect: "manual" });
    if (response.type !== "opaqueredirect" && (response.status < 300 || response.status > 399)) return response;
    await response.body?.cancel();
    throw new TypeError("The server responded with a redirect. Set the option url to the server's final address.");
  };
}
