import { createHash, randomBytes, timingSafeEqual } from "node:crypto";
import type { Engine } from "@corvo/engine";

import { RpcError } from "@corvo/transport";
import { type Directory, unauthenticated } from "./key-directory.js";
import type { Identity } from "./principal.js";
import type { SigningKeys } from "./signing-keys.js";
import type { SingleSignOn } from "./single-sign-on.js";
import type { SsoUser } from "./sso-user.js";

const sessionMs = 12 * 3_600_000;
/** Subject of sessions with the admin password. Others have the hash of a key, or a person after `ssoSubject`. */
const passwordSubject = "password";
const ssoSubject = "sso-";
/** Browsers reject longer cookies. */
const textMax = 3900;

/** A browser that has signed in. */
export interface Session {
  /** 16 random bytes in hexadecimal digits. */
  readonly id: string;
  /** Who signed in, as its text names them. */
  readonly subject: string;
  /** See `markOf`. */
  readonly mark: string;
  /** Hash of its key or person. */
  readonly user: string;
  /** Unix milliseconds. */
  readonly expiresAtMs: number;
}

/**
 * Sessions of browsers. The text of a session names its key and is signed with the key of the cluster, so every node
 * accepts it, also after a change of the leader. The log contains only those that were ended by their users.
 */
export class Sessions {
  /** Sign-outs on their way to the log, by the ID of their session. */
  readonly ending = new Map<string, Promise<unknown>>();

  constructor(
    private readonly engine: Engine,
    private readonly directory: Directory,
    private readonly sso: SingleSignOn,
    private readonly nowMs: () => number,
    /** People who signed in before this time must do so again. */
    private readonly ssoSinceMs: number,
    private readonly keys: SigningKeys,
  ) {}

  /** A new session for an identity with a credential. The cluster must have a secret. */
  begin(identity: Identity): { session: Session; text: string } {
    return this.signed(subjectOf(identity), sessionMs);
  }

  /** Same for a person who signed in with the identity provider. Undefined: their roles are too many for a cookie. */
  beginFor(person: SsoUser): { session: Session; text: string } | undefined {
    const begun = this.signed(subjectOfPerson(person), this.sso.settings.sessionMs);
    return begun.text.length > textMax ? undefined : begun;
  }

  /**
   * Returns a session for a single sign-on user who has no cookie, and undefined for other identities. Such a user is not
   * stored anywhere, so only a session can describe them in a job token.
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
    return { session, text: `${signed}.${this.keys.sign(covered(signed, session)).toString("hex")}` };
  }

  sessionOf(id: string, subject: string, expiresAtMs: number): Session {
    return { id, subject, mark: this.markOf(subject), user: userOf(subject), expiresAtMs };
  }

  /** Who signed in, or why the session is not valid any more. `wanted`: the namespace that the call names. */
  find(text: string, wanted = ""): { session: Session; identity: Identity } | RpcError {
    const found = this.findAlsoExpired(text, wanted);
    if (found instanceof RpcError) return found;
    const valid = this.directory.valid(found.identity);
    return valid instanceof RpcError ? valid : found;
  }

  /** Same, but the identity may be invalid at the moment. An expired key can be renewed, so its sessions can be ended. */
  findAlsoExpired(text: string, wanted = ""): { session: Session; identity: Identity } | RpcError {
    const [, signed, id, expiresAt, subject, signature] =
      /^(([0-9a-f]{32})\.(\d{1,15})\.([0-9a-f]{64}|password|sso-[\w-]+))\.([0-9a-f]{64})$/.exec(text) ?? [];
    if (signed === undefined || !this.directory.hasSecret) return over();
    const session = this.sessionOf(id, subject, Number(expiresAt));
    const given = Buffer.from(signature, "hex");
    if (!this.keys.accepted(covered(signed, session)).some((one) => timingSafeEqual(one, given))) return over();
    const fault = this.fault(session);
    if (fault !== undefined) return fault;
    const identity = this.identityOf(session, wanted);
    return identity === undefined ? over() : { session, identity };
  }

  identityOf({ subject, expiresAtMs }: Pick<Session, "subject" | "expiresAtMs">, wanted: string): Identity | undefined {
    if (subject === passwordSubject) return this.directory.passwordIdentity;
    if (!subject.startsWith(ssoSubject)) return this.directory.identityOf(subject);
    if (expiresAtMs - this.sso.settings.sessionMs < this.ssoSinceMs) return undefined;
    const person: SsoUser = JSON.parse(Buffer.from(subject.slice(ssoSubject.length), "base64url").toString());
    return this.sso.identityOf({ person, expiresAtMs, settings: this.sso.settings }, wanted);
  }

  /** Why a session is over. Undefined: it is not. */
  fault({ id, subject, mark, user, expiresAtMs }: Session): RpcError | undefined {
    const { ids, allUntilMs } = this.directory.signOutsOf(user);
    const isOver = expiresAtMs <= Math.max(allUntilMs, this.nowMs()) || ids.includes(id);
    return isOver || mark !== this.markOf(subject) ? over() : undefined;
  }

  /**
   * A session ends when this changes: the password, the settings that gave a person its roles, or the serial of a key and
   * how often it was disabled. A key that is deleted and created again with the same text has another serial, and
   * settings that are changed back have another time.
   */
  markOf(subject: string): string {
    if (subject === passwordSubject) return this.directory.passwordMark;
    if (subject.startsWith(ssoSubject)) return this.sso.mark;
    const key = this.engine.apiKey(subject);
    return `${key?.serial} ${key?.timesDisabled}`;
  }
}

/** Returns the name that a session has for an API key or the admin password. It is empty for a caller without a credential. */
export function subjectOf({ credential, keyHash }: Identity): string {
  return credential === "password" ? passwordSubject : keyHash;
}

function subjectOfPerson(person: SsoUser): string {
  return ssoSubject + Buffer.from(JSON.stringify(person)).toString("base64url");
}

/** What the signature of a session covers. */
function covered(signed: string, { mark }: Session): string {
  return `session ${signed} ${mark}`;
}

/** The engine finds the sign-outs of a key by its hash, to delete them together with it. */
function userOf(subject: string): string {
  const isKey = subject !== passwordSubject && !subject.startsWith(ssoSubject);
  return isKey ? subject : createHash("sha256").update(subject).digest("base64url");
}

function over(): RpcError {
  return unauthenticated("Your session has expired or was signed out. Sign in again.");
}
