// The credentials and headers that the transports for Node and for browsers add to every request.
import { Code, ConnectError, createContextKey, type Interceptor } from "@connectrpc/connect";
import type { OptionNames } from "../core/option-names.js";

/** The name and version that this SDK reports to the server. */
export const sdkName = "corvo-typescript";
export const sdkVersion = "0.6.0";

/** How the client authenticates, and which namespace it uses. */
export interface Credentials {
  /** The API key, which is sent in the `X-API-Key` header. */
  apiKey?: string;
  /**
   * A token for the `Authorization` header, or a function that returns one before every request. With a function,
   * concurrent calls cannot share a request.
   */
  bearerToken?: string | (() => string | Promise<string>);
  /**
   * The namespace to work in. If it does not exist, calls reject with `NOT_FOUND`. Default: the API key's namespace.
   */
  namespace?: string;
}

export const credentialNames: OptionNames<Credentials> = { apiKey: true, bearerToken: true, namespace: true };

/** Returns the headers with the credentials and the SDK's name and version. */
async function headersOf({ apiKey, namespace, bearerToken }: Credentials): Promise<Record<string, string>> {
  const headers: Record<string, string> = {
    "x-corvo-client-name": sdkName,
    "x-corvo-client-version": sdkVersion,
    "x-corvo-namespace-must-exist": "1", // a typo must not look like an empty namespace
    "x-corvo-no-stale-reads": "1", // a node without a leader must reject a read, which is then retried
  };
  // Trim whitespace as `Headers` does, because a key that was read from a file often ends with a line break.
  if (apiKey) headers["x-api-key"] = apiKey.trim();
  if (namespace) headers["x-corvo-namespace"] = namespace.trim();
  if (bearerToken)
    headers.authorization = `Bearer ${typeof bearerToken === "string" ? bearerToken : await bearerToken()}`.trim();
  // Node would leave such a header out, and the call would have other rights or another namespace.
  for (const name in headers)
    if (/[^\t\x20-\x7e\x80-\xff]/.test(headers[name]))
      throw new TypeError(`The ${name} header contains an invalid character. Check its value for a line break.`);
  return headers;
}

/** Builds the headers that identify the caller. A token function may take any time, so the wait for it can be ended. */
export class Identity {
  private readonly waiting = new Set<(error: ConnectError) => void>();

  /** True if a function makes the token, so that the headers may differ from call to call. */
  readonly canChange: boolean;

  constructor(private readonly credentials: Credentials) {
    // For the server's admin, a request without a namespace applies to all namespaces.
    if (credentials.namespace?.trim() === "")
      throw new RangeError("The namespace (CORVO_NAMESPACE) is empty. Name a namespace, or leave it unset.");
    this.canChange = typeof credentials.bearerToken === "function";
  }

  async headers(signal?: AbortSignal): Promise<Record<string, string>> {
    let fail!: (error: unknown) => void;
    const cancel = (): void => fail(ConnectError.from(signal?.reason, Code.Canceled));
    try {
      return await new Promise((resolve, reject) => {
        fail = reject;
        this.waiting.add(fail);
        signal?.addEventListener("abort", cancel);
        if (signal?.aborted) cancel();
        else headersOf(this.credentials).then(resolve, reject);
      });
    } finally {
      this.waiting.delete(fail);
      signal?.removeEventListener("abort", cancel);
    }
  }

  /** The calls that wait for their headers fail, and are not sent. */
  readonly cancel = (): void => {
    for (const fail of this.waiting) fail(new ConnectError("the client was closed", Code.Canceled));
  };
}

/** Adds the headers of an identity to each call. */
export function identify(identity: Identity): Interceptor {
  return (next) => async (request) => {
    const { header } = request;
    for (const [name, value] of Object.entries(await identity.headers(request.signal))) header.set(name, value);
    const timeoutMs = request.contextValues.get(serverTimeoutMs);
    if (timeoutMs !== undefined) header.set("connect-timeout-ms", String(timeoutMs));
    return next(request);
  };
}

/** Overrides the deadline that is sent to the server. A fetch uses it to limit how long the server waits for a job. */
export const serverTimeoutMs = createContextKey<number | undefined>(undefined, {
  description: "deadline for the server in ms",
});

/** Removes the trailing slashes from a URL. */
export function baseUrlOf(url: string): string {
  return url.replace(/\/+$/, "");
}
