// Ends long-running calls as soon as their callers lose access.

import type { RpcError } from "@corvo/transport";
import type { HttpAccess } from "./http-access.js";
import type { Principal } from "./principal.js";

/**
 * The maximum number of error responses that are sent in one event loop iteration when many calls lose access at once.
 */
const responsesPerTurn = 200;

interface Watcher {
  principal: Principal;
  access: HttpAccess | undefined;
  end: (why: RpcError) => void;
}

/**
 * Tracks the open calls that must end when their caller loses access, such as waiting fetches and REST event streams.
 */
export class WatchedCalls {
  private readonly watchers = new Set<Watcher>();
  /** The calls of signed-in browsers, by session ID. */
  private readonly bySession = new Map<string, Set<Watcher>>();
  private readonly pendingResponses: (() => void)[] = [];

  constructor(
    private readonly denial: (principal: Principal, access: HttpAccess | undefined) => RpcError | undefined,
  ) {}

  add(watcher: Watcher): () => void {
    this.watchers.add(watcher);
    const id = watcher.principal.session?.id;
    if (id !== undefined) this.bySession.set(id, (this.bySession.get(id) ?? new Set()).add(watcher));
    return () => this.delete(watcher);
  }

  private delete(watcher: Watcher): void {
    this.watchers.delete(watcher);
    const id = watcher.principal.session?.id;
    if (id === undefined) return;
    const own = this.bySession.get(id);
    if (own?.delete(watcher) && own.size === 0) this.bySession.delete(id);
  }

  /**
   * Ends the open calls of sessions that were signed out. The calls are looked up by session ID instead of by scanning
   * all open calls. This must be cheap, because anyone with an API key can sign in and out repeatedly.
   */
  endSessions(ids: readonly string[]): void {
    for (const id of ids) this.endLost(this.bySession.get(id) ?? []);
  }

  /** Ends the calls whose callers have lost access, and returns how many calls it checked. */
  sweep(): number {
    const { size } = this.watchers;
    this.endLost(this.watchers);
    return size;
  }

  private endLost(watchers: Iterable<Watcher>): void {
    let last: Watcher | undefined;
    let why: RpcError | undefined;
    for (const one of watchers) {
      if (one.principal !== last?.principal || one.access !== last.access) why = this.denial(one.principal, one.access);
      last = one;
      if (why === undefined) continue;
      this.delete(one);
      one.end(why);
    }
  }

  /**
   * Queues the error response for a call that was stopped because its caller lost access. Revoking one API key can stop
   * 20,000 calls, so the responses are spread over several event loop iterations.
   */
  later(respond: () => void): void {
    if (this.pendingResponses.push(respond) === 1) setImmediate(this.respondToSome);
  }

  private readonly respondToSome = (): void => {
    const some = this.pendingResponses.splice(0, responsesPerTurn);
    if (this.pendingResponses.length > 0) setImmediate(this.respondToSome);
    for (const response of some) response();
  };
}
