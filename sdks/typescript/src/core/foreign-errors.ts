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

/** Turns a failure to reach the server into one message with the address, what was found there, and what to check. */
export function explained(thrown: unknown, url: string, explain: (root: Error) => string = connectionProblem): unknown {
  const error = ConnectError.from(thrown, Code.Unavailable);
  const status = foreignStatus(error);
  const hasNoResponse = error.code === Code.Unavailable && error.metadata.keys().next().done;
  if (status === undefined && !hasNoResponse) return thrown;
  const found =
    status === undefined
      ? explain(rootOf(error))
      : `the response (HTTP ${status}) does not come from Corvo's API. ${checkAddress}`;
  return new ConnectError(`Cannot reach Corvo at ${url}: ${found}`, error.code, error.metadata, undefined, error);
}

/** Applies `explained` to the failures of a Connect transport. */
export function explainFailures(url: string, explain?: (root: Error) => string): Interceptor {
  return (next) => (request) =>
    next(request).catch((thrown) => {
      throw request.signal.aborted ? thrown : explained(thrown, url, explain);
    });
}

const checkAddress = "Check that the server is running, and that the option url or CORVO_SERVER has its address.";

const rootOf = (error: Error): Error => (error.cause instanceof Error ? rootOf(error.cause) : error);

/** OpenSSL's errors have a short `reason` beside their long message. A name with several addresses has only a `code`. */
const detailOf = (root: Error & { reason?: string; rawMessage?: string; code?: unknown }) =>
  root.reason ?? (root.rawMessage || root.message || root.code);

const connectionProblem = (root: Error): string => `the connection failed (${detailOf(root)}). ${checkAddress}`;

/** Explains an error of Node's sockets. Only without a configured URL does it suggest that no server was started yet. */
export function socketProblem(root: Error & { code?: unknown }, proxy: URL | undefined, isDefaultUrl = false): string {
  const { code } = root;
  if (code === "ERR_SSL_WRONG_VERSION_NUMBER" || code === "ERR_SSL_PACKET_LENGTH_TOO_LONG")
    return "the TLS handshake failed, because the server does not use TLS. Write http:// in the option url or CORVO_SERVER.";
  if (/^ERR_SSL|CERT|SIGNATURE/.test(String(code)))
    return `the TLS handshake failed (${detailOf(root)}). Check the option tls, or CORVO_CA_CERT and CORVO_CLIENT_CERT.`;
  if (proxy)
    return `the connection through the proxy ${proxy.origin} failed (${detailOf(root)}). Check HTTP_PROXY and HTTPS_PROXY.`;
  if (code !== "ECONNREFUSED") return connectionProblem(root);
  const start = "Start one with `corvo dev`, or set CORVO_SERVER to your server's URL.";
  return `no server is listening. ${isDefaultUrl ? start : checkAddress}`;
}
