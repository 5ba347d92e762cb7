import { createHash } from "node:crypto";
import type { RpcError } from "@corvo/transport";
import { clientNetwork } from "../util/addresses.js";
import { Bucket, rateLimited } from "./token-buckets.js";

/** Number of different wrong credentials that a client may send at once, and per second after that. */
export const guesses = { burst: 20, rps: 10 / 60 };
/**
 * Same for all wrong credentials, including repeated ones. It is higher, so that a few workers with a deleted key do
 * not block others with the same address.
 */
const tries = { burst: 300, rps: 20 };
const blockMsMin = 60_000;
const blockMsMax = 15 * 60_000;
/** Maximum number of clients in memory. The one without activity for the longest time is removed first. */
const clientsMax = 20_000;
/** A client without wrong credentials for this time starts from the beginning. */
const forgetMs = 60 * 60_000;

class Client {
  readonly guesses = new Bucket();
  readonly tries = new Bucket();
  /** Digests of the last different credentials. */
  readonly recent: string[] = [];
  seenMs = 0;
  blocks = 0;
  blockedUntilMs = 0;
}

/**
 * Blocks clients that guess credentials. A blocked client is rejected even with the correct credential; otherwise it
 * could continue to guess. Each block ends, and the next one is longer. `Guard.check` exempts generated keys.
 */
export class WrongCredentials {
  private readonly clients = new Map<string, Client>();
  /** 0: no client is blocked, the usual case. */
  private lastBlockEndsMs = 0;

  constructor(
    private readonly nowMs: () => number,
    private readonly onBlocked: (client: string, blockMs: number) => void,
  ) {}

  /** How many ms a client is still blocked. 0: it is not blocked. */
  blockedMs(address: string): number {
    if (this.lastBlockEndsMs === 0) return 0;
    const nowMs = this.nowMs();
    if (nowMs >= this.lastBlockEndsMs) this.lastBlockEndsMs = 0;
    return Math.max(0, (this.clients.get(clientNetwork(address))?.blockedUntilMs ?? 0) - nowMs);
  }

  /** Call it for each wrong credential. */
  add(address: string, credential: string): void {
    const nowMs = this.nowMs();
    const name = clientNetwork(address);
    let client = this.clients.get(name);
    if (client === undefined || nowMs - client.seenMs > forgetMs) client = new Client();
    client.seenMs = nowMs;
    this.clients.delete(name);
    this.clients.set(name, client); // moves it to the end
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

/** False: the credential is already known. */
function remember(recent: string[], credential: string): boolean {
  const digest = createHash("sha256").update(credential).digest("base64url").slice(0, 12);
  if (recent.includes(digest)) return false;
  recent.push(digest);
  if (recent.length > guesses.burst) recent.shift();
  return true;
}

/** The error for a request of a blocked client. */
export function blocked(ms: number): RpcError {
  const seconds = Math.ceil(ms / 1000);
  return rateLimited(
    ms,
    `This address is blocked for ${seconds} seconds because it sent too many invalid credentials.`,
    String(seconds),
  );
}
