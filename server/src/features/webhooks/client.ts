// Sends the HTTP requests of webhooks, callbacks and notifications. The endpoint is not trusted, so the client checks
// its address and limits what it reads of the response.

import http from "node:http";
import https from "node:https";
import { isIP, type LookupFunction, type Socket } from "node:net";
import { trustSystemCertificates } from "../../util/outgoing.js";
import { isPublicAddress, privateHostText } from "./addresses.js";
import { type Lookup, tenantsLookup } from "./names.js";

export interface PostOptions {
  /** Whether loopback and private addresses are allowed. */
  allowPrivate: boolean;
  /**
   * The time limit for one request and its response, in milliseconds. The caller enforces the limit by aborting the
   * `timedOut` signal that it passes to `post`.
   */
  timeoutMs: number;
  /** Lets tests decide which IP addresses may receive requests. By default, only public addresses are allowed. */
  allowed?: (address: string) => boolean;
  /** Lets tests replace the DNS lookup. */
  lookup?: Lookup;
}

/** The result of one delivery attempt. */
export interface PostResult {
  /** The response's HTTP status, or 0 if there was no response. */
  status: number;
  /** Why the attempt failed. It is empty if the status was 2xx. */
  error: string;
  /** The headers that say when to try again, if the response has a `Retry-After`. */
  headers?: { "retry-after": string; date?: string };
}

/** At most this many bytes of a response are read. Their content is ignored. */
const responseBytesMax = 64 * 1024;
/**
 * The maximum number of informational (1xx) responses to one request. They need their own limit, because
 * `responseBytesMax` does not cover them.
 */
const interimMax = 10;

/** Reports that a request was blocked because its address is not public. */
class PrivateAddress extends Error {
  constructor(address: string) {
    super(privateHostText(address));
  }
}

/**
 * Sends POST requests without following redirects. It checks the address to which a name resolves, and again the
 * address to which the socket has connected, so that DNS rebinding cannot get around the check.
 */
export class WebhookClient {
  private readonly allowed: (address: string) => boolean;
  private readonly plain: http.Agent;
  private readonly secure: https.Agent;

  constructor(private readonly options: PostOptions) {
    this.allowed = options.allowPrivate ? () => true : (options.allowed ?? isPublicAddress);
    const lookup = guardedLookup(
      options.lookup ?? tenantsLookup(options.allowPrivate, options.timeoutMs),
      this.allowed,
    );
    // Connections are not reused. If the endpoint closed an idle connection just as a request was sent on it, we could
    // not tell whether the request had arrived. The agents have no proxy, which would hide the address that we check.
    const settings = { keepAlive: false, lookup };
    this.plain = new http.Agent(settings);
    this.secure = new https.Agent(settings);
  }

  close(): void {
    this.plain.destroy();
    this.secure.destroy();
  }

  /**
   * Sends a POST request, and gives up when `timedOut` is aborted. The promise never rejects: failures are reported in
   * the result.
   */
  post(given: string, headers: Record<string, string>, body: Uint8Array, timedOut?: AbortSignal): Promise<PostResult> {
    return new Promise((resolve) => {
      let url: URL;
      try {
        url = new URL(given);
      } catch {
        return resolve({ status: 0, error: "the URL is invalid" });
      }
      const host = url.hostname.replace(/^\[|\]$/g, "");
      if (isIP(host) !== 0 && !this.allowed(host)) {
        return resolve({ status: 0, error: new PrivateAddress(host).message });
      }
      const secure = url.protocol === "https:";
      if (secure) trustSystemCertificates();
      let over = false;
      const done = (result: PostResult): void => {
        if (over) return;
        over = true;
        resolve(result);
      };
      let request: http.ClientRequest;
      try {
        request = (secure ? https : http).request(url, {
          method: "POST",
          agent: secure ? this.secure : this.plain,
          headers: { ...headers, "Content-Length": String(body.length) },
        });
      } catch (cause) {
        // Node.js throws if the URL has a malformed user name, such as `%ff`, or if a header contains control
        // characters.
        return resolve({ status: 0, error: (cause as Error).message });
      }
      timedOut?.addEventListener("abort", () => {
        if (over) return;
        done({ status: 0, error: `no response within ${this.options.timeoutMs} ms` });
        request.destroy();
      });
      const send = (socket: Socket): void => {
        const address = socket.remoteAddress;
        if (address === undefined) return; // The socket is already broken, and will report an error.
        if (!this.allowed(address)) {
          done({ status: 0, error: new PrivateAddress(address).message });
          request.destroy();
          return;
        }
        request.end(body);
      };
      request.on("socket", (socket) => {
        if (socket.connecting) socket.once("connect", () => send(socket));
        else send(socket);
      });
      request.on("error", (error: NodeJS.ErrnoException) => {
        done({
          status: 0,
          error:
            error.code !== undefined && !error.message.includes(error.code)
              ? `${error.message} (${error.code})`
              : error.message,
        });
      });
      let interim = 0;
      request.on("information", () => {
        if (++interim <= interimMax) return;
        done({ status: 0, error: `the endpoint sent more than ${interimMax} informational (1xx) responses` });
        request.destroy();
      });
      request.on("response", (response) => {
        const status = response.statusCode ?? 0;
        const result: PostResult = { status, error: status >= 200 && status < 300 ? "" : `http ${status}` };
        const { "retry-after": retryAfter, date } = response.headers;
        if (retryAfter !== undefined) result.headers = { "retry-after": retryAfter, date };
        let read = 0;
        response.on("data", (chunk: Buffer) => {
          read += chunk.length;
          if (read <= responseBytesMax) return;
          done(result);
          request.destroy();
        });
        response.on("end", () => done(result));
        // The status code has already arrived, so a broken connection while reading the body does not change the
        // result.
        response.on("close", () => done(result));
        response.on("error", () => done(result));
      });
    });
  }
}

/** Wraps a DNS lookup so that it returns only allowed addresses, and fails if there are none. */
function guardedLookup(lookup: Lookup, allowed: (address: string) => boolean): LookupFunction {
  return (hostname, options, callback) => {
    lookup(hostname, { ...options, all: true }, (error, all) => {
      if (error) return callback(error, "", 0);
      const good = all.filter(({ address }) => allowed(address));
      if (good.length === 0) return callback(new PrivateAddress(all[0]?.address ?? hostname), "", 0);
      if (options.all === true) return callback(null, good as never, undefined as never);
      callback(null, good[0].address, good[0].family);
    });
  };
}
