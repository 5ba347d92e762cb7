// Creates and verifies the session cookies of browsers that have signed in to the dashboard.

import { createHash, randomBytes, timingSafeEqual } from "node:crypto";
import type { Engine } from "@corvo/engine";

import { RpcError } from "@corvo/transport";
import { type Directory, unauthenticated } from "./key-directory.js";
import type { Identity } from "./principal.js";
import type { SigningKeys } from "./signing-keys.js";
import type { SingleSignOn } from "./single-sign-on.js";
import type { SsoUser } from "./sso-user.js";

const sessionMs = 12 * 3_600_000;
/** The value of `Session.subject` for users who signed in with the admin password. */
const passwordSubject = "password";
const ssoSubject = "sso-";
/** The maximum length of a session cookie. Browsers reject cookies that are much longer. */
const textMax = 3900;

/** The session of a browser that has signed in. */
export interface Session {
  /** The ID consists of 16 random bytes in hexadecimal. */
  readonly id: string;
  /**
   * Identifies who signed in. It is the hash of an API key, the constant `passwordSubject` for the admin password, or
   * the prefix `ssoSubject` followed by an encoded single sign-on user.
   */
  readonly subject: string;
  /**
   * A fingerprint of the user's credential, from `Sessions.markOf`. The session becomes invalid when the fingerprint
   * changes, for example because the API key is disabled.
   */
  readonly mark: string;
  /** The hash that identifies this user in the stored list of signed-out sessions. */
  readonly user: string;
  /** When the session expires, in Unix milliseconds. */
  readonly expiresAtMs: number;
}

/**
 * Issues and checks browser sessions. A session cookie says who signed in and is signed with the cluster's key, so
 * every node accepts it, even after a change of leader. Sessions are not stored: the Raft log records only sign-outs.
 */
export class Sessions {
  /** The sign-outs that have not been committed yet, by session ID. */
  readonly ending = new Map<string, Promise<unknown>>();

  constructor(
    private readonly engine: Engine,
    private readonly directory: Directory,
    private readonly sso: SingleSignOn,
    readonly nowMs: () => number,
    /**
     * When the single sign-on flags and the admin password last changed, in Unix milliseconds. A change ends the
     * existing sessions that were started with that sign-in method.
     */
    private readonly changes: { ssoSinceMs: number; passwordSinceMs: number },
    private readonly keys: SigningKeys,
  ) {}

  /**
   * Starts a session for an API key or the admin password, and returns it with its cookie. Signing the cookie needs the
   * secret in the cluster's replicated state, so that secret must have been created first.
   */
  begin(identity: Identity): { session: Session; text: string } {
    return this.signed(subjectOf(identity), sessionMs);
  }

  /**
   * Starts a session for a single sign-on user. Returns undefined if the user has too many roles to fit in a cookie.
   */
  beginFor(person: SsoUser): { session: Session; text: string } | undefined {
    const begun = this.signed(subjectOfPerson(person), this.sso.settings.sessionMs);
    return begun.text.length > textMax ? undefined : begun;
  }

  /**
   * Creates a session to embed in a job token (which gives a browser access to one job) when the token's creator uses
   * single sign-on but has no session cookie. The server does not store such users, so the token itself must carry
   * their name and roles. Returns undefined for other kinds of identity.
   */
  implicit({ credential, keyHash, name, namespace, role, roles }: Identity): Session | undefined {
    if (credential !== "sso") return undefined;
    const person = { id: keyHash, name, roles: { [namespace]: [role, ...roles] } };
    return this.create(subjectOfPerson(person), this.sso.settings.sessionMs);
  }

  private create(subject: string, lastsMs: number): Session {
    return this.sessionOf(randomBytes(16).toString("hex"), subject, this.nowMs() + lastsMs);
  }

  private signed(subject: string, lastsMs: number): { session: Session; text: string } {
    const session = this.create(subject, lastsMs);
    const signed = `${session.id}.${session.expiresAtMs}.${subject}`;
    return { session, text: `${signed}.${this.keys.sign(textToSign(signed, session)).toString("hex")}` };
  }

  sessionOf(id: string, subject: string, expiresAtMs: number): Session {
    return { id, subject, mark: this.markOf(subject), user: userOf(subject), expiresAtMs };
  }

  /**
   * Returns a cookie's session and identity, or an error if it is no longer valid. `wanted` is the namespace that the
   * call selects.
   */
  find(text: string, wanted = ""): { session: Session; identity: Identity } | RpcError {
    const found = this.findAlsoExpired(text, wanted);
    if (found instanceof RpcError) return found;
    const valid = this.directory.valid(found.identity);
    return valid instanceof RpcError ? valid : found;
  }

  /**
   * Looks up a cookie's session like `find`, but also accepts a session whose API key has expired. Users must be able
   * to sign out of such a session, because it would become usable again if the key's expiry were extended.
   */
  findAlsoExpired(text: string, wanted = ""): { session: Session; identity: Identity } | RpcError {
    const [, signed, id, expiresAt, subject, signature] =
      /^(([0-9a-f]{32})\.(\d{1,15})\.([0-9a-f]{64}|password|sso-[\w-]+))\.([0-9a-f]{64})$/.exec(text) ?? [];
    if (signed === undefined || !this.directory.hasSecret) return sessionEnded();
    const session = this.sessionOf(id, subject, Number(expiresAt));
    const given = Buffer.from(signature, "hex");
    if (!this.keys.accepted(textToSign(signed, session)).some((one) => timingSafeEqual(one, given)))
      return sessionEnded();
    const fault = this.fault(session);
    if (fault !== undefined) return fault;
    const identity = this.identityOf(session, wanted);
    return identity === undefined ? sessionEnded() : { session, identity };
  }

  /**
   * Returns the identity of whoever started a session or created a job token, or undefined if that identity is no
   * longer valid. For a job token that was created without a session, pass the token's `createdMs`.
   */
  identityOf(
    { subject, expiresAtMs, createdMs }: Pick<Session, "subject" | "expiresAtMs"> & { createdMs?: number },
    wanted: string,
  ): Identity | undefined {
    if (subject === passwordSubject) {
      const isOutdated = (createdMs ?? expiresAtMs - sessionMs) < this.changes.passwordSinceMs;
      return isOutdated ? undefined : this.directory.passwordIdentity;
    }
    if (!subject.startsWith(ssoSubject)) return this.directory.identityOf(subject);
    if (expiresAtMs - this.sso.settings.sessionMs < this.changes.ssoSinceMs) return undefined;
    const person: SsoUser = JSON.parse(Buffer.from(subject.slice(ssoSubject.length), "base64url").toString());
    // The dashboard selects no namespace at first, so a deleted one must not keep a user out of their other namespaces.
    const kept = Object.entries(person.roles).filter(([namespace]) => !this.directory.wasDeleted(namespace));
    const roles = kept.length === 0 ? person.roles : Object.fromEntries(kept);
    return this.sso.identityOf({ person: { ...person, roles }, expiresAtMs, settings: this.sso.settings }, wanted);
  }

  /** Returns an error if a session has expired or was ended, and otherwise undefined. */
  fault({ id, subject, mark, user, expiresAtMs }: Session): RpcError | undefined {
    const { ids, allUntilMs } = this.directory.signOutsOf(user);
    const isOver = expiresAtMs <= Math.max(allUntilMs, this.nowMs()) || ids.includes(id);
    return isOver || mark !== this.markOf(subject) ? sessionEnded() : undefined;
  }

  /**
   * Returns a fingerprint of the credential that `subject` signed in with. When the fingerprint changes, all sessions
   * of that subject become invalid. It is derived from the admin password, from the single sign-on settings, or from an
   * API key's serial number and the number of times that the key was disabled.
   *
   * A key that is deleted and created again has a new serial number, and stored settings that are changed back have a
   * new timestamp, so neither revives old sessions. Command-line flags that are changed back do restore the old
   * fingerprint, so `identityOf` also rejects sessions that began before the flags last changed.
   */
  markOf(subject: string): string {
    if (subject === passwordSubject) return this.directory.passwordMark;
    if (subject.startsWith(ssoSubject)) return this.sso.mark;
    const key = this.engine.apiKey(subject);
    return `${key?.serial} ${key?.timesDisabled}`;
  }
}

/**
 * Returns the string that identifies a session's owner: the API key's hash, or a fixed value for the admin password. It
 * is empty for a caller without a credential.
 */
export function subjectOf({ credential, keyHash }: Identity): string {
  return credential === "password" ? passwordSubject : keyHash;
}

function subjectOfPerson(person: SsoUser): string {
  return ssoSubject + Buffer.from(JSON.stringify(person)).toString("base64url");
}

/** Returns the text that a session's signature covers. */
function textToSign(signed: string, { mark }: Session): string {
  return `session ${signed} ${mark}`;
}

/**
 * Returns the hash under which a user's signed-out sessions are stored. For an API key this is the key's hash, so that
 * the engine can delete those records when it deletes the key.
 */
function userOf(subject: string): string {
  const isKey = subject !== passwordSubject && !subject.startsWith(ssoSubject);
  return isKey ? subject : createHash("sha256").update(subject).digest("base64url");
}

function sessionEnded(): RpcError {
  return unauthenticated("Your session has expired or was signed out. Sign in again.");
}
