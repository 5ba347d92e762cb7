// Job tokens let a browser watch one job's progress and send the job certain signals. A token is a signed statement of
// who created it and what it allows. It is not stored anywhere, so every node accepts it, even after a restart. A token
// never allows more than its creator may currently do, so it loses any access that its creator loses.

import { timingSafeEqual } from "node:crypto";
import { create } from "@bufbuild/protobuf";
import { type OutputEntry, OutputEntrySchema, OutputKind } from "@corvo/gen/corvo/v1/output_pb.js";
import { type BrowserTokens, RpcError } from "@corvo/transport";
import { outputJobId } from "../util/event-source.js";
import { credentialOf, headerOf } from "./credential.js";
import { type Directory, unauthenticated } from "./key-directory.js";
import { type Identity, type JobToken, Principal } from "./principal.js";
import { forbidden } from "./refusals.js";
import { type Sessions, subjectOf } from "./sessions.js";
import type { SigningKeys } from "./signing-keys.js";

const prefix = "corvo_job.";
const tokenPattern = /^corvo_job\.([\w-]+)\.([\w-]{43})$/;

/** The claims that a job token contains. */
interface Claims extends JobToken {
  namespace: string;
  /**
   * Identifies who created the token, in the same format as `Session.subject`. It is empty if authentication was off.
   */
  subject: string;
  /** When the token was created, in Unix milliseconds. */
  createdMs: number;
  /** The browser session in which the token was created, if any. */
  session?: { id: string; expiresAtMs: number };
}

export function isJobToken(credential: string): boolean {
  return credential.startsWith(prefix);
}

/** Creates and verifies job tokens. */
export class JobTokens {
  constructor(
    private readonly directory: Directory,
    private readonly sessions: Sessions,
    private readonly keys: SigningKeys,
  ) {}

  /** Creates a job token. If the creator's credential expires before the requested time, the token expires with it. */
  create({ identity, namespace, session }: Principal, wanted: JobToken): { token: string; expiresAtMs: number } {
    const signedIn = session ?? this.sessions.implicit(identity);
    const expiresAtMs = Math.min(
      wanted.expiresAtMs,
      identity.expiresAtMs || Infinity,
      signedIn?.expiresAtMs ?? Infinity,
    );
    const claims: Claims = {
      ...wanted,
      expiresAtMs,
      namespace,
      subject: signedIn?.subject ?? subjectOf(identity),
      createdMs: this.sessions.nowMs(),
      session: signedIn && { id: signedIn.id, expiresAtMs: signedIn.expiresAtMs },
    };
    const body = Buffer.from(JSON.stringify(claims)).toString("base64url");
    return {
      token: `${prefix}${body}.${this.keys.derive(this.textToSign(body, claims)).toString("base64url")}`,
      expiresAtMs,
    };
  }

  /**
   * Verifies a job token's signature, and returns the principal that the token represents. It does not check whether
   * the token has expired, which `Guard.lost` does.
   */
  verify(text: string): Principal | RpcError {
    const [, body = "", signature = ""] = tokenPattern.exec(text) ?? [];
    const claims = parseClaims(body);
    const given = Buffer.from(signature, "base64url");
    if (
      claims === undefined ||
      !this.keys.allDerived(this.textToSign(body, claims)).some((one) => timingSafeEqual(one, given))
    )
      return invalidToken();
    const { subject, namespace } = claims;
    const session = claims.session && this.sessions.sessionOf(claims.session.id, subject, claims.session.expiresAtMs);
    const found: Identity | RpcError | undefined =
      subject === "" ? this.directory.identify("") : this.sessions.identityOf(session ?? claims, namespace);
    // `directory.valid` also loads the permissions of a new identity, so it must run before the `Principal` is created.
    const identity = found === undefined || found instanceof RpcError ? undefined : this.directory.valid(found);
    if (identity === undefined || identity instanceof RpcError) return invalidToken();
    return new Principal(identity, namespace, session, claims);
  }

  /**
   * Returns the text that is signed for a job token. It includes a fingerprint of the creator's credential, which
   * changes whenever the creator's API key is disabled. Old tokens therefore stay invalid even if the key is enabled
   * again.
   */
  private textToSign(body: string, { subject }: Claims): string {
    return `job token ${body} ${this.sessions.markOf(subject)}`;
  }
}

/**
 * Parses the claims in a job token. They cannot be trusted yet, because the token's signature has not been verified.
 */
function parseClaims(body: string): Claims | undefined {
  try {
    const claims = JSON.parse(Buffer.from(body, "base64url").toString());
    return typeof claims.subject === "string" ? claims : undefined;
  } catch {
    return undefined;
  }
}

function invalidToken(): RpcError {
  return unauthenticated(
    "The job token is invalid, or the credential that created it was revoked. Create a new token.",
  );
}

/** Throws if the caller authenticated with a job token that was issued for a job other than `jobId`. */
export function checkTokenJob(who: Principal | undefined, jobId: string): void {
  if (who?.token !== undefined && who.token.jobId !== jobId)
    throw forbidden(`This token is only valid for job ${who.token.jobId}. Create a token for the job that you need.`);
}

const publicKinds = [OutputKind.TEXT, OutputKind.DATA, OutputKind.PROGRESS, OutputKind.END];

/**
 * Returns the fields of a job's output entry that the holder of a job token may read, or undefined if the whole entry
 * is hidden. This is an allowlist: newly added entry kinds and fields stay hidden until they are added here.
 */
export function entryForToken({ logs, questions }: JobToken, entry: OutputEntry): OutputEntry | undefined {
  const { seq, kind, at, attempt, step, text, dataJson, level, reset, state, holdId } = entry;
  const mayRead =
    publicKinds.includes(kind) || (logs && kind === OutputKind.LOG) || (questions && kind === OutputKind.QUESTION);
  if (!mayRead) return undefined;
  return create(OutputEntrySchema, { seq, kind, at, attempt, step, text, dataJson, level, reset, state, holdId });
}

function acceptsToken(url: string): boolean {
  return outputJobId(url) !== undefined || url.split("?", 1)[0] === "/api/v1/signals";
}

/**
 * Adapts HTTP requests that use job tokens for browsers. It allows cross-origin requests, and moves a token from the
 * URL into a header so that the token is never logged.
 */
export const browserTokens: BrowserTokens = {
  moveToHeader(url, headers) {
    if (!acceptsToken(url)) return url;
    const [path] = url.split("?", 1);
    const query = new URLSearchParams(url.slice(path.length));
    const token = query.get("token");
    if (token === null) return url;
    // Only job tokens are accepted in the URL. Anything else, such as an API key, is replaced with an invalid job
    // token, so that authentication fails.
    headers["x-api-key"] = tokenPattern.test(token) ? token : prefix;
    query.delete("token");
    return query.size === 0 ? path : `${path}?${query}`;
  },
  // A CORS preflight request carries no credential, so it is always allowed.
  allowsAnyOrigin: (url, headers, verb) =>
    acceptsToken(url) && (verb === "OPTIONS" || isJobToken(credentialOf(headerOf({ headers })))),
};
