// Translates the errors of Connect, of Node's network and of `JSON.stringify`. Some of them have only text, and no other
// file reads that text.
import { Code, ConnectError, type Interceptor } from "@connectrpc/connect";

/** Returns the status of a response that is not in the Connect protocol, such as a proxy's error page. */
export function foreignStatus(thrown: unknown): number | undefined {
  for (let at = thrown; at instanceof Error; at = at.cause) {
    if (!(at instanceof ConnectError)) continue;
    if (at.rawMessage.startsWith("unsupported content type")) return 200;
    if (/^HTTP \d+$/.test(at.rawMessage)) return Number(at.rawMessage.slice("HTTP ".length));
  }
  return undefined;
}

/** Whether a message exceeds the limit of the transport, at either end. */
export function exceedsMessageSize({ code, rawMessage }: ConnectError): boolean {
  return code === Code.ResourceExhausted && rawMessage.startsWith("message size");
}

/** Whether Connect could not encode a request, which it reports like a broken connection. */
export const isUnencodable = ({ message }: Error): boolean => message.startsWith("serialize binary");

/** Whether `JSON.stringify` has met a bigint. */
export const isAboutBigInt = ({ message }: TypeError): boolean => message.includes("BigInt");

/** Where a client looks for its server. */
interface Address {
  readonly url: string;
  /** True if no URL was configured. Only then does a refused connection suggest that no server was started yet. */
  readonly isDefaultUrl?: boolean | undefined;
  readonly proxy?: URL | undefined;
}

/** Turns each failure to reach the server into one message with the address, what was found there, and what to check. */
export function explainFailures(address: Address): Interceptor {
  return (next) => (request) =>
    next(request).catch((thrown) => {
      const error = ConnectError.from(thrown, Code.Unavailable);
      const status = foreignStatus(error);
      const hasNoResponse = error.code === Code.Unavailable && error.metadata.keys().next().done;
      if (request.signal.aborted || (status === undefined && !hasNoResponse)) throw thrown;
      const found =
        status === undefined
          ? networkProblem(error, address)
          : `the response (HTTP ${status}) does not come from Corvo's API. ${checkAddress}`;
      const message = `Cannot reach Corvo at ${address.url}: ${found}`;
      throw new ConnectError(message, error.code, error.metadata, undefined, error);
    });
}

const checkAddress = "Check that the server is running, and that the option url or CORVO_SERVER has its address.";

function networkProblem(error: ConnectError, { isDefaultUrl, proxy }: Address): string {
  let root: Error = error;
  while (root.cause instanceof Error) root = root.cause;
  // OpenSSL's errors have a short `reason` beside their long message.
  const { code, reason } = root as { code?: unknown; reason?: string };
  const detail = reason ?? (root instanceof ConnectError ? root.rawMessage : root.message || code);
  if (code === "ERR_SSL_WRONG_VERSION_NUMBER" || code === "ERR_SSL_PACKET_LENGTH_TOO_LONG")
    return "the TLS handshake failed, because the server does not use TLS. Write http:// in the option url or CORVO_SERVER.";
  if (/^ERR_SSL|CERT|SIGNATURE/.test(String(code)))
    return `the TLS handshake failed (${detail}). Check the option tls, or CORVO_CA_CERT and CORVO_CLIENT_CERT.`;
  if (proxy)
    return `the connection through the proxy ${proxy.origin} failed (${detail}). Check HTTP_PROXY and HTTPS_PROXY.`;
  if (code !== "ECONNREFUSED") return `the connection failed (${detail}). ${checkAddress}`;
  const start = "Start one with `corvo dev`, or set CORVO_SERVER to your server's URL.";
  return `no server is listening. ${isDefaultUrl ? start : checkAddress}`;
}
