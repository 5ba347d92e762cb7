import { Code, ConnectError, createContextKey, type Interceptor } from "@connectrpc/connect";
import type { OptionNames } from "./option-names.js";

/** What this software calls itself. */
export const sdkName = "corvo-typescript";
export const sdkVersion = "0.4.0";

/** Who the caller is. Both may be given. */
export interface Credentials {
  /** Sent as `X-API-Key`. */
  apiKey?: string;
  /** Sent as `Authorization: Bearer …`. A function is called before every request, so with one, single enqueues do not share requests. */
  bearerToken?: string | (() => string | Promise<string>);
  /**
   * Namespace to work in, for those who may choose; a key's own otherwise. Sent as `X-Corvo-Namespace`. One that does not exist is refused
   * as `not_found`, except by `access.createNamespace`.
   */
  namespace?: string;
}

export const credentialNames: OptionNames<Credentials> = { apiKey: true, bearerToken: true, namespace: true };

/** Says who calls, and which software it is; the server logs the latter at debug level. */
async function headersOf({ apiKey, namespace, bearerToken }: Credentials): Promise<Record<string, string>> {
  const headers: Record<string, string> = {
    "x-corvo-client-name": sdkName,
    "x-corvo-client-version": sdkVersion,
    "x-corvo-namespace-must-exist": "1", // a slip must not be an empty list, or a new namespace
  };
  // Without white space at their ends, for example the line break of a file, as `Headers` would send them.
  if (apiKey) headers["x-api-key"] = apiKey.trim();
  if (namespace) headers["x-corvo-namespace"] = namespace.trim();
  if (bearerToken)
    headers.authorization = `Bearer ${typeof bearerToken === "string" ? bearerToken : await bearerToken()}`.trim();
  // Node would leave such a header out, and the call would have other rights or another namespace.
  for (const name in headers)
    if (/[^\t\x20-\x7e\x80-\xff]/.test(headers[name])) throw new TypeError(`${name}: invalid header value`);
  return headers;
}

/** Makes the headers that say who calls. A token function may take any time, so the wait for it can be ended. */
export class Identity {
  private readonly waiting = new Set<(error: ConnectError) => void>();

  /** True if a function makes the token, so that the headers may differ from call to call. */
  readonly canChange: boolean;

  constructor(
    private readonly credentials: Credentials,
    private readonly otherHeaders: Record<string, string> = {},
  ) {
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
        else headersOf(this.credentials).then((own) => resolve({ ...own, ...this.otherHeaders }), reject);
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

/** The deadline that the server is told when it is not the client's: a waiting fetch ends a little before it. */
export const serverTimeoutMs = createContextKey<number | undefined>(undefined, {
  description: "deadline for the server in ms",
});

/** Without slashes at its end. */
export function baseUrlOf(url: string): string {
  return url.replace(/\/+$/, "");
}
