// Owns the connections on the HTTP/1.1 fast path, and passes each complete request to REST or to a native RPC call. It
// declines any request that needs more, and Node's server then takes over the connection.

import { pathOf } from "../calls/http.js";
import { reporter } from "../calls/observer.js";
import type { ServerContext } from "../http/context.js";
import { mayHaveToken } from "../http/cors.js";
import type { SocketGuard } from "../limits/connection-guard.js";
import { admit, type NativeDispatcher } from "../rpc/native/dispatch.js";
import { BufferedConnection, type BufferedHost } from "./buffered-connection.js";
import { BufferedExchange, BufferedRequest, BufferedResponse } from "./buffered-messages.js";
import type { Head } from "./head.js";

/** Serves a complete REST request. Returns false, without doing anything, if Node's server must handle it. */
export type BufferedHandler = (request: BufferedRequest, response: BufferedResponse) => boolean;

/** Serves the connections whose requests arrive in one piece (see BufferedConnection). */
export class BufferedServer implements BufferedHost {
  readonly #open = new Set<BufferedConnection>();

  constructor(
    private readonly context: ServerContext,
    private readonly native: NativeDispatcher,
    private readonly rest: BufferedHandler | undefined,
    readonly leave: (connection: SocketGuard) => void,
  ) {}

  get reporter(): BufferedHost["reporter"] {
    const { context } = this;
    return context.observe.request && ((...request) => reporter(context, ...request));
  }
  get size(): number {
    return this.#open.size;
  }
  get limits(): ServerContext["limits"] {
    return this.context.limits;
  }
  get clock(): ServerContext["clock"] {
    return this.context.clock;
  }
  get budget(): ServerContext["budget"] {
    return this.context.budget;
  }
  get closing(): boolean {
    return this.context.closing;
  }

  abuse(why: string, peer: string): void {
    this.context.observe.abuse?.(why, peer);
  }

  add(connection: SocketGuard): void {
    this.#open.add(new BufferedConnection(connection, this));
  }

  gone(connection: BufferedConnection): void {
    this.#open.delete(connection);
  }

  check(nowMs: number, suspendedMs: number): void {
    for (const connection of this.#open) connection.check(nowMs, suspendedMs);
  }

  closeIdle(): void {
    for (const connection of this.#open) connection.closeIdle();
  }

  serve(head: Head, body: Uint8Array, connection: BufferedConnection): boolean {
    if (connection.guard.allowedPaths !== undefined) return false; // The router checks the path.
    const { verb, url, headers } = head;
    const { placement } = this.context;
    if (
      placement?.active === true &&
      !placement.isHere({ verb, path: pathOf(url), header: headers, peer: connection.guard.peer })
    )
      return false;
    // A browser's request may need CORS headers, or have its credential in the URL.
    if (headers.origin !== undefined || mayHaveToken(url)) return false;
    const route = this.context.routes.get(url);
    if (route === undefined)
      return this.rest?.(new BufferedRequest(head, body, connection), new BufferedResponse(connection)) === true;
    if (verb !== "POST") return false;
    const admission = admit(this.context, route, verb, headers, false);
    if (admission.by !== "native" || admission.type.enveloped) return false;
    this.native.serve(route, url, admission.type, new BufferedExchange(head, body, connection));
    return true;
  }
}
