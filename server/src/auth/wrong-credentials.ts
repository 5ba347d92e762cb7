// Slows down brute-force attacks on API keys and the admin password by blocking the addresses that they come from.

import { createHash } from "node:crypto";
import type { RpcError } from "@corvo/transport";
import { clientNetwork } from "../util/addresses.js";
import { Bucket, rateLimited } from "./token-buckets.js";

/** How many different wrong credentials a client may send in a burst, and how many per second after that. */
export const guesses = { burst: 20, rps: 10 / 60 };
/**
 * The rate limit for all wrong credentials from a client, including repeats of the same credential. It is higher than
 * `guesses`, so that a few workers that keep sending a deleted key do not get their whole IP address blocked.
 */
const tries = { burst: 300, rps: 20 };
const blockMsMin = 60_000;
const blockMsMax = 15 * 60_000;
/** The maximum number of clients that are tracked. The one that has been inactive for longest is forgotten first. */
const clientsMax = 20_000;
/** A client's failed attempts are forgotten once it has sent no wrong credential for this many milliseconds. */
const forgetMs = 60 * 60_000;

/** What is known about one client's wrong credentials and blocks. */
class Client {
  readonly guesses = new Bucket();
  readonly tries = new Bucket();
  /** Digests of the client's most recent distinct wrong credentials. */
  readonly recent: string[] = [];
  seenMs = 0;
  blocks = 0;
  blockedUntilMs = 0;
}

/**
 * Temporarily blocks clients that try to guess credentials. A blocked client is rejected even with a correct
 * credential, because it could otherwise keep guessing. Each block lasts twice as long as the previous block, up to a
 * maximum. `Guard.check` still accepts server-generated API keys from a blocked client.
 */
export class WrongCredentials {
  private readonly clients = new Map<string, Client>();
  /**
   * The time, in milliseconds, after which no client will be blocked any more. It is usually 0, which means that no
   * client is blocked now.
   */
  private lastBlockEndsMs = 0;

  constructor(
    private readonly nowMs: () => number,
    private readonly onBlocked: (client: string, blockMs: number) => void,
  ) {}

  /** Returns how many more milliseconds a client is blocked, or 0 if it is not blocked. */
  blockedMs(address: string): number {
    if (this.lastBlockEndsMs === 0) return 0;
    const nowMs = this.nowMs();
    if (nowMs >= this.lastBlockEndsMs) this.lastBlockEndsMs = 0;
    return Math.max(0, (this.clients.get(clientNetwork(address))?.blockedUntilMs ?? 0) - nowMs);
  }

  /** Records a wrong credential, and blocks the client if it has sent too many. */
  add(address: string, credential: string): void {
    const nowMs = this.nowMs();
    const name = clientNetwork(address);
    let client = this.clients.get(name);
    if (client === undefined || nowMs - client.seenMs > forgetMs) client = new Client();
    client.seenMs = nowMs;
    this.clients.delete(name);
    // Inserting the client again moves it to the end of the map, so that it is evicted last.
    this.clients.set(name, client);
    if (this.clients.size > clientsMax) this.clients.delete(this.clients.keys().next().value!);
    const isNew = remember(client.recent, credential);
    const tooMany =
      client.tries.take(1, tries.rps, tries.burst, nowMs) > 0 ||
      (isNew && client.guesses.take(1, guesses.rps, guesses.burst, nowMs) > 0);
    if (!tooMany || client.blockedUntilMs > nowMs) return;
    const blockMs = Math.min(blockMsMax, blockMsMin * 2 ** client.blocks++);
    client.blockedUntilMs = nowMs + blockMs;
    this.lastBlockEndsMs = Math.max(this.lastBlockEndsMs, client.blockedUntilMs);
    this.onBlocked(name, blockMs);
  }
}

/** Adds a credential's digest to `recent`, and returns false if it was already there. */
function remember(recent: string[], credential: string): boolean {
  const digest = createHash("sha256").update(credential).digest("base64url").slice(0, 12);
  if (recent.includes(digest)) return false;
  recent.push(digest);
  if (recent.length > guesses.burst) recent.shift();
  return true;
}

/** Returns the error for a client that is blocked for another `ms` milliseconds. */
export function blocked(ms: number): RpcError {
  const seconds = Math.ceil(ms / 1000);
  return rateLimited(
    ms,
    `This address is blocked for ${seconds} seconds because it sent too many invalid credentials.`,
    String(seconds),
  );
}
