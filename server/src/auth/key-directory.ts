// Caches the API keys, roles and namespaces from the replicated state, so that authenticating a request is fast.

import { createHmac, timingSafeEqual } from "node:crypto";
import type { Engine } from "@corvo/engine";

import type { ApiKeyCommand } from "@corvo/gen/corvo/internal/v1/auth_pb.js";
import { type RpcError, rejected } from "@corvo/transport";
import { defaultNamespace, Identity } from "./principal.js";
import { type KeyRecord, type NamespaceRecord, type RoleRecord, roleRecord, type SignOuts } from "./records.js";
import type { Limits } from "./token-buckets.js";

export const keyHashPattern = /^[0-9a-f]{64}$/;

/** Matches the keys that the server generates, which are too long to guess. */
export const generatedKeyPattern = /^corvo_[\w-]{43}$/;

/** The maximum number of users for whom the list of signed-out sessions is cached. */
const usersMax = 100_000;

export function unauthenticated(message: string): RpcError {
  return rejected("UNAUTHENTICATED", message);
}

function namespaceDeleted(name: string): RpcError {
  return unauthenticated(
    `The namespace "${name}" was deleted, so its credentials no longer work. Ask an admin to restore it.`,
  );
}

/**
 * A cache of all API keys, roles and namespaces. It follows the engine's state, and reads only the records that have
 * changed.
 *
 * A key's secret is hashed only the first time that this node sees it. An unknown secret is looked up by its HMAC,
 * which a client cannot predict without the cluster's secret, so the lookup time reveals nothing about the stored keys.
 */
export class Directory {
  /** The value of `engine.authVersion` when this cache was last refreshed, or -1 before the first refresh. */
  private version = -1;
  private secret: Uint8Array | undefined;
  /** Whether the server has ever had an enabled API key. It stays true after that key is deleted. */
  private hasKeys = false;
  /** Maps the secret of each API key that callers have used to the key's identity. `textOfKey` is the reverse map. */
  private readonly byText = new Map<string, Identity>();
  private readonly byHash = new Map<string, Identity>();
  private readonly byAccessKeyId = new Map<string, Identity>();
  private readonly textOfKey = new Map<Identity, string>();
  private readonly keyCounts = new Map<string, number>();
  private readonly namespaceRecords = new Map<string, NamespaceRecord>();
  /** The error for the callers of each deleted namespace. */
  private readonly deleted = new Map<string, RpcError>();
  private readonly roleRecords = new Map<string, RoleRecord>();
  /**
   * A counter that increases whenever a custom role's permissions change. An identity whose `grantsVersion` differs
   * reloads its permissions the next time it is checked.
   */
  private rolesVersion = 0;
  private readonly signOuts = new Map<string, SignOuts>();
  private readonly password: Identity | undefined;
  private readonly passwordDigest: Buffer;
  private readonly anonymous = new Identity("none", "");
  /** Called after a change that may take access away from calls in progress, such as the revocation of a key. */
  onChanged: () => void = () => {};
  /** Called after a sign-out with the IDs of the sessions that the user has ended. */
  onSignedOut: (sessionIds: readonly string[]) => void = () => {};

  constructor(
    private readonly engine: Engine,
    adminPassword: string,
    /** Returns the current time in Unix milliseconds. */
    private readonly nowMs: () => number,
    /**
     * This is true if command-line flags configure single sign-on. Authentication is then on, even without an API key
     * or an admin password.
     */
    private readonly hasSsoFlags: boolean,
  ) {
    this.anonymous.role = "admin";
    this.passwordDigest = digest(adminPassword);
    if (adminPassword === "") return;
    this.password = new Identity("password", "");
    this.password.name = "admin";
    this.password.role = "admin";
  }

  /**
   * Reports whether authentication is off. That is the case if there is neither an admin password nor single sign-on,
   * and there has never been an enabled key.
   */
  get open(): boolean {
    this.refresh();
    return this.isOpen;
  }
  private get isOpen(): boolean {
    return this.password === undefined && !this.hasKeys && !this.hasSsoFlags;
  }
  get passwordSet(): boolean {
    return this.password !== undefined;
  }
  /** The identity of callers who use the admin password, or undefined if no password is set. */
  get passwordIdentity(): Identity | undefined {
    return this.password;
  }
  /** A digest of the admin password, which is used to detect that the password has changed. */
  get passwordMark(): string {
    return this.passwordDigest.toString("hex");
  }

  /**
   * Returns the identity for an API key or the admin password, or the error to send. An empty string means no
   * credential.
   */
  identify(credential: string): Identity | RpcError {
    if (this.version !== this.engine.authVersion) this.refresh();
    const known = this.byText.get(credential);
    if (known !== undefined) return this.valid(known);
    const text = credential.trim();
    if (this.password !== undefined && timingSafeEqual(digest(text), this.passwordDigest)) return this.password;
    if (this.isOpen) return this.anonymous;
    if (text === "") return unauthenticated("missing API key");
    const identity = this.secret === undefined ? undefined : this.byHash.get(this.hashOf(text));
    if (identity === undefined || identity.gone !== undefined) return unauthenticated("invalid API key");
    if (credential === text && !this.textOfKey.has(identity)) {
      this.byText.set(text, identity);
      this.textOfKey.set(identity, text);
    }
    return this.valid(identity);
  }

  /** Returns the identity of the API key that has this access key ID, or the error to send. */
  identifyByAccessKeyId(accessKeyId: string): Identity | RpcError {
    this.refresh();
    const identity = this.byAccessKeyId.get(accessKeyId);
    if (identity !== undefined) return this.valid(identity);
    return unauthenticated("Invalid access key ID. Get the credentials for an API key with: corvo key sqs NAME");
  }

  /** Returns the identity with its current permissions, or an error if it is no longer valid. */
  valid(identity: Identity): Identity | RpcError {
    if (this.version !== this.engine.authVersion) this.refresh();
    if (identity === this.anonymous && !this.isOpen) return unauthenticated("missing API key");
    const gone = identity.gone ?? this.deleted.get(identity.namespace);
    if (gone !== undefined) return gone;
    const isUser = identity.credential === "sso";
    if (identity.expiresAtMs !== 0 && identity.expiresAtMs <= this.nowMs())
      return unauthenticated(isUser ? "The token has expired. Sign in again." : "expired API key");
    if (identity.grantsVersion !== this.rolesVersion) this.setGrants(identity);
    return identity;
  }

  /** Reads the changes that the engine has applied since the last refresh. Existing identities are updated in place. */
  refresh(): void {
    const { engine, version, rolesVersion, hasKeys } = this;
    if (version === engine.authVersion) return;
    this.version = engine.authVersion;
    const changes = engine.takeAuthChanges();
    const secret = engine.authSecret();
    this.secret = secret?.secret;
    this.hasKeys = secret?.hadKeys === true;
    if (version === -1) return this.readAll();
    let endsCalls = hasKeys !== this.hasKeys;
    for (const { what, name } of changes) {
      if (what === "key") endsCalls = this.readKey(name) || endsCalls;
      if (what === "key" || what === "sign-out") this.signOuts.delete(name);
      if (what === "deleted role") this.unassign(name);
      if (what === "role" || what === "deleted role") this.readRole(name);
      if (what === "namespace") endsCalls = this.readNamespace(name) || endsCalls;
      if (what === "sso") endsCalls = true;
    }
    if (endsCalls || rolesVersion !== this.rolesVersion) this.onChanged();
    for (const { what, name } of changes) if (what === "sign-out") this.onSignedOut(this.signOutsOf(name).ids);
  }

  private readAll(): void {
    const { engine } = this;
    for (const one of engine.roles().map(roleRecord)) this.roleRecords.set(one.request.name, one);
    for (const one of engine.namespaces()) this.namespaceRecords.set(one.name, one);
    for (const name of engine.deletedNamespaces()) this.readNamespace(name);
    for (const { command } of this.keys()) this.setKey(command);
  }

  /**
   * Reloads one API key from the engine. Returns true if the key was already cached and has been changed or deleted.
   */
  private readKey(hash: string): boolean {
    const record = this.engine.apiKey(hash);
    const known = this.byHash.get(hash);
    if (known !== undefined) this.countKey(known, -1);
    if (record !== undefined) return this.setKey(record.command) && known !== undefined;
    if (known === undefined) return false;
    this.revoke(known);
    this.byHash.delete(hash);
    this.byAccessKeyId.delete(known.accessKeyId);
    return true;
  }

  /** Creates or updates the cached identity of an API key. Returns true if the key's access has changed. */
  private setKey(command: ApiKeyCommand): boolean {
    let identity = this.byHash.get(command.keyHash);
    if (identity === undefined) this.byHash.set(command.keyHash, (identity = new Identity("key", command.keyHash)));
    const { edition, expiresAtMs, gone } = identity;
    const before = rightsOf(identity);
    identity.name = command.name;
    identity.role = command.role;
    identity.roles = this.engine.rolesOfKey(command.keyHash).sort();
    identity.namespace = command.namespace || defaultNamespace;
    identity.setScope(command.queueScope);
    identity.expiresAtMs = Number(command.expiresAtMs);
    this.byAccessKeyId.delete(identity.accessKeyId);
    identity.accessKeyId = command.accessKeyId;
    if (command.accessKeyId !== "") this.byAccessKeyId.set(command.accessKeyId, identity);
    if (command.disabled) this.revoke(identity);
    else identity.gone = undefined;
    if (rightsOf(identity) !== before) identity.changed();
    this.setGrants(identity);
    this.countKey(identity, 1);
    return edition !== identity.edition || expiresAtMs !== identity.expiresAtMs || gone !== identity.gone;
  }

  private revoke(identity: Identity): void {
    identity.gone ??= unauthenticated("invalid API key");
    const text = this.textOfKey.get(identity);
    if (text !== undefined) this.byText.delete(text);
    this.textOfKey.delete(identity);
  }

  private countKey({ namespace }: Identity, by: number): void {
    this.keyCounts.set(namespace, this.countKeys(namespace) + by);
  }

  /** Removes a deleted role from all keys, as the engine has already done in its state. */
  private unassign(role: string): void {
    for (const identity of this.byHash.values())
      if (identity.roles.includes(role)) identity.roles = identity.roles.filter((one) => one !== role);
  }

  private readRole(name: string): void {
    const row = this.engine.role(name);
    const [before, now] = [this.roleRecords.get(name), row && roleRecord(row)];
    const isSame = before !== undefined && before.role.text === now?.role.text;
    if (now === undefined) this.roleRecords.delete(name);
    else this.roleRecords.set(name, isSame ? { ...now, role: before.role } : now);
    if (!isSame) this.rolesVersion++;
  }

  /** Reloads one namespace from the engine. Returns true if it has been deleted. */
  private readNamespace(name: string): boolean {
    const row = this.engine.namespace(name);
    if (row === undefined) this.namespaceRecords.delete(name);
    else this.namespaceRecords.set(name, row);
    if (row === undefined) this.deleted.set(name, namespaceDeleted(name));
    else this.deleted.delete(name);
    return row === undefined;
  }

  private setGrants(identity: Identity): void {
    const grants = [identity.role, ...identity.roles].flatMap((name) => this.roleRecords.get(name)?.role ?? []);
    identity.grantsVersion = this.rolesVersion;
    if (grants.length === identity.grants.length && grants.every((role, i) => role === identity.grants[i])) return;
    identity.grants = grants;
    identity.changed();
  }

  /**
   * Returns a namespace's own rate limits, which override the server-wide limits for the API keys in that namespace.
   */
  limitsOf(namespace: string): Partial<Limits> | undefined {
    return this.namespaceRecords.get(namespace)?.limits;
  }

  /** Returns all keys, oldest first. */
  private keys(): KeyRecord[] {
    return this.engine.apiKeys();
  }

  key(hash: string): KeyRecord | undefined {
    return this.engine.apiKey(hash);
  }

  /** The custom roles by name. */
  get roles(): ReadonlyMap<string, RoleRecord> {
    this.refresh();
    return this.roleRecords;
  }

  /** The namespaces that were explicitly created, keyed by name. */
  get namespaces(): ReadonlyMap<string, NamespaceRecord> {
    this.refresh();
    return this.namespaceRecords;
  }

  /** Returns the sessions that a user has signed out of. The result is cached until that user signs out again. */
  signOutsOf(user: string): SignOuts {
    this.refresh();
    let known = this.signOuts.get(user);
    if (known !== undefined) return known;
    if (this.signOuts.size >= usersMax) this.signOuts.clear();
    this.signOuts.set(user, (known = this.engine.signOuts(user)));
    return known;
  }

  /** Reports whether a namespace was ever created, or has ever had a key or any data. */
  knowsNamespace(name: string): boolean {
    return name === defaultNamespace || this.engine.shardOfNamespace(name) !== undefined;
  }

  /** Reports whether a namespace was deleted and has not been restored. */
  wasDeleted(name: string): boolean {
    return this.refusalIfDeleted(name) !== undefined;
  }

  /** Returns the error for the callers of a deleted namespace, or undefined for any other namespace. */
  refusalIfDeleted(name: string): RpcError | undefined {
    this.refresh();
    return this.deleted.get(name);
  }

  /** Reports whether a credential is an API key, even a disabled or expired one. */
  isKey(credential: string): boolean {
    return this.secret !== undefined && this.byHash.has(this.hashOf(credential.trim()));
  }

  /** Returns the identity of the key with this hash, or undefined if there is no such key. */
  identityOf(keyHash: string): Identity | undefined {
    this.refresh();
    return this.byHash.get(keyHash);
  }

  countKeys(namespace: string): number {
    return this.keyCounts.get(namespace) ?? 0;
  }

  /** Returns the identities of all API keys, oldest first. */
  identities(): Iterable<Identity> {
    return this.byHash.values();
  }

  /** Reports whether the secret with which API keys are hashed has been created yet. */
  get hasSecret(): boolean {
    this.refresh();
    return this.secret !== undefined;
  }

  /**
   * Returns an API key's hash in hexadecimal. The hash is an HMAC-SHA-256, keyed with a secret that all nodes share.
   */
  hashOf(key: string): string {
    return this.mac(key).toString("hex");
  }

  /**
   * Returns the HMAC of `text` under the cluster's secret. It is used both to hash API keys and to sign sessions.
   * Sharing the secret is safe, because a signed text always contains a space and an API key never does. An attacker
   * therefore cannot forge a signature by creating an API key equal to the text and reading that key's hash.
   */
  mac(text: string): Buffer {
    if (this.secret === undefined) throw new Error("the server has not generated its signing secret yet");
    return createHmac("sha256", this.secret).update(text).digest();
  }
}

/**
 * Serializes a key's name, roles, namespace and queue scope, so that a change to any of them can be detected by
 * comparing strings. The permissions of custom roles are not included.
 */
function rightsOf({ name, role, roles, namespace, queueScope }: Identity): string {
  return JSON.stringify([name, role, roles, namespace, queueScope]);
}

function digest(text: string): Buffer {
  return createHmac("sha256", "corvo").update(text).digest();
}
