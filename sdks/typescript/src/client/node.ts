// `connect`, which makes a client for Node from options and environment variables.

import { setMaxListeners } from "node:events";
import { readFileSync } from "node:fs";
import { type Codec, openCodingClients } from "../core/codec.js";
import { Coder } from "../core/coder.js";
import { checkOptions, type OptionNames } from "../core/option-names.js";
import type { RetryPolicy } from "../core/retry.js";
import { probeLeader } from "../transport/leader-probe.js";
import { openTransport } from "../transport/node-transport.js";
import { proxyFor } from "../transport/proxy.js";
import type { TlsOptions } from "../transport/sockets.js";
import { baseUrlOf, type Credentials, credentialNames } from "../transport/transport-options.js";
import { CorvoClient } from "./client.js";
import type { RetryOptions } from "./client-options.js";
import { retryOptionNames } from "./connection.js";
import { Enqueuer } from "./enqueuer.js";

/** The options of `connect`. Most of them default to an environment variable. */
export interface ConnectOptions extends Credentials, RetryOptions {
  /**
   * The URL of a server, which may have a path. For a cluster, give several URLs as a list or separated by commas: when one
   * node does not respond, the client uses the next. Default: `CORVO_SERVER`, or else `http://localhost:8080`.
   */
  url?: string | readonly string[];
  /** Certificates for `https` URLs. */
  tls?: TlsOptions;
  /** The API key. Default: `CORVO_API_KEY`. */
  apiKey?: string;
  /** The namespace to work in, which must exist. Default: `CORVO_NAMESPACE`, or else the API key's namespace. */
  namespace?: string;
  /**
   * `auto` uses HTTP/2 and its streams where they work, and otherwise falls back to single requests and to HTTP/1.1.
   * `http1` always uses HTTP/1.1. Default: `CORVO_TRANSPORT`, or else `auto`.
   */
  transport?: "auto" | "http1";
  /**
   * Whether the client moves to the leader of a cluster once it has checked that it can reach it. With false, it uses only
   * the URLs that you gave it. Default: `CORVO_FOLLOW_LEADER`, or else true.
   */
  followLeader?: boolean;
  /**
   * Encodes payloads, results, checkpoints, the results of steps and signals, for example with `encryption()`. The codecs of
   * a list encode in its order. Workers use the codec of their client.
   */
  codec?: Codec | readonly Codec[];
}

const connectOptionNames: OptionNames<ConnectOptions> = {
  url: true,
  tls: true,
  transport: true,
  followLeader: true,
  codec: true,
  ...credentialNames,
  ...retryOptionNames,
};

/**
 * Returns a client for Node. Its first call opens a connection, which is reopened when it breaks. An idle connection does
 * not keep the process alive. The client honours `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY`. Throws a `TypeError` if an
 * option or a variable is invalid.
 */
export function connect(options: ConnectOptions = {}): CorvoClient {
  checkOptions("connect", options, connectOptionNames);
  checkOptions("tls", options.tls, { ca: true, cert: true, key: true });
  const { env } = process;
  const url = options.url ?? env.CORVO_SERVER;
  const connecting = {
    urls: urlsOf(url ?? "http://localhost:8080"),
    isDefaultUrl: url === undefined,
    tls: tlsOf(options.tls),
    transport: choice("transport", options.transport, "CORVO_TRANSPORT", ["auto", "http1"]),
    bearerToken: options.bearerToken,
    apiKey: options.apiKey ?? env.CORVO_API_KEY,
    namespace: options.namespace ?? env.CORVO_NAMESPACE,
  };
  const coder = options.codec === undefined ? undefined : new Coder(options.codec, (name) => client.ownerOf(name));
  const follows = choice("followLeader", options.followLeader, "CORVO_FOLLOW_LEADER", [true, false]);
  const { routes, close } = openTransport(connecting, { probeLeader: follows ? probeLeader : undefined });
  const openEnqueuer = (policy: RetryPolicy): Enqueuer | undefined => {
    // Every call that waits for its next try listens, and Node warns from the eleventh on.
    setMaxListeners(0, policy.closed);
    // A function may return another user's token for each call, and such calls must not share a request.
    return typeof options.bearerToken === "function" ? undefined : new Enqueuer(routes, policy);
  };
  const warn = (message: string) => process.emitWarning(message, "CorvoWarning");
  const node = { connecting, routes, openEnqueuer, warn };
  const { requestTimeoutMs, tries, backoff } = options;
  const onClose = () => {
    openCodingClients.delete(client);
    close();
  };
  const retries = { requestTimeoutMs, tries, backoff };
  const client: CorvoClient = new CorvoClient({ ...retries, transport: routes.transport, node, coder, onClose });
  if (coder) openCodingClients.add(client);
  return client;
}

/** Returns the option, or else the variable, or else the first of the allowed values. */
function choice<const T>(option: string, given: T | undefined, variable: string, allowed: readonly T[]): T {
  const text = String(given ?? (process.env[variable] || allowed[0]));
  const found = allowed.find((one) => String(one) === text);
  if (found !== undefined) return found;
  throw new TypeError(`Invalid ${given === undefined ? variable : option} "${text}": use ${allowed.join(" or ")}.`);
}

function urlsOf(given: string | readonly string[]): string[] {
  const urls = (typeof given === "string" ? given.split(",") : given).map((url) => baseUrlOf(url.trim()));
  for (const url of urls) {
    if (!/^https?:\/\/[^/]/i.test(url) || !URL.canParse(url))
      throw new TypeError(
        `Invalid server URL "${url.replace(/.*@/s, "").slice(0, 200)}": use a URL such as http://localhost:8080.`,
      );
    proxyFor(new URL(url)); // reports an invalid variable now
  }
  if (urls.length === 0) throw new TypeError("The url option is an empty list. Pass at least one server URL.");
  return urls;
}

function tlsOf({ ca, cert, key }: TlsOptions = {}): TlsOptions {
  const file = (name: string): Buffer | undefined => {
    const path = process.env[name];
    return path ? readFileSync(path) : undefined;
  };
  return {
    ca: ca ?? file("CORVO_CA_CERT"),
    cert: cert ?? file("CORVO_CLIENT_CERT"),
    key: key ?? file("CORVO_CLIENT_KEY"),
  };
}
