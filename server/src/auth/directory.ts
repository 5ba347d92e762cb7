import { createHmac, timingSafeEqual } from "node:crypto";
import { fromBinary } from "@bufbuild/protobuf";
import { EntityKind, KeyNumber, NamespaceNumber, RoleNumber, Settings } from "@corvo/engine";
import { type ApiKeyCommand, ApiKeyCommandSchema } from "@corvo/gen/corvo/internal/v1/auth_pb.js";
import { type SetRoleRequest, SetRoleRequestSchema } from "@corvo/gen/corvo/v1/auth_pb.js";
import { decodeUtf8 } from "@corvo/protocol";
import { type RpcError, refused } from "@corvo/transport";
import type { EngineAccess } from "../shards/interfaces.js";
import { defaultNamespace, Identity } from "./principal.js";
import type { Limits } from "./rate-limit.js";
import { type Grant, isBuiltIn } from "./roles.js";

/** An API key from the state. */
export interface KeyRecord {
  command: ApiKeyCommand;
  createdMs: number;
  /** 0: never. */
  lastUsedMs: number;
}

/** A custom role from the state. */
export interface RoleRecord {
  request: SetRoleRequest;
  createdMs: number;
  /** 0: never changed. */
  updatedMs: number;
}

/** A namespace from the state. */
export interface NamespaceRecord {
  name: string;
  createdMs: number;
  limits: Partial<Limits>;
}

export const keyHashPattern = /^[0-9a-f]{64}$/;

export const limitNames = ["readRps", "readBurst", "writeRps", "writeBurst"] as const;

export function unauthenticated(message: string): RpcError {
  return refused("UNAUTHENTICATED", message);
}

/**
 * All API keys, roles and namespaces, decoded from the state after each change. Credentials are found by their text;
 * only one that is new to this node costs an HMAC. The lookup uses the HMAC, which clients cannot control without the
 * secret of the cluster, so its duration reveals nothing about keys.
 */
export class Directory {
  private version = -1;
  private secret: Uint8Array | undefined;
  private hasKeys = false;
  private readonly byText = new Map<string, Identity>();
  private readonly byHash = new Map<string, Identity>();
  private limits = new Map<string, Partial<Limits>>();
  /** Permissions of custom roles. */
  private permissions = new Map<string, readonly Grant[]>();
  /** Namespaces that were not created but have a key or a queue. Cached until keys change. */
  private readonly used = new Set<string>();
  private readonly password: Identity | undefined;
  private readonly passwordDigest: Buffer;
  private readonly anonymous = new Identity("none", "");
  /** Called after identities have changed. */
  onChanged: () => void = () => {};

  constructor(
    private readonly engine: EngineAccess,
    adminPassword: string,
    /** Unix milliseconds. */
    private readonly nowMs: () => number,
    /** True: callers can also sign in elsewhere, so they always have to. */
    private readonly closed: boolean,
  ) {
    this.anonymous.role = "admin";
    this.passwordDigest = digest(adminPassword);
    if (adminPassword === "") return;
    this.password = new Identity("password", "");
    this.password.name = "admin";
    this.password.role = "admin";
  }

  /**
   * True if no authentication is required: there is neither an admin password nor single sign-on, and there never was an
   * enabled key.
   */
  get open(): boolean {
    this.refresh();
    return this.needsNothing;
  }
  private get needsNothing(): boolean {
    return this.password === undefined && !this.hasKeys && !this.closed;
  }
  get passwordSet(): boolean {
    return this.password !== undefined;
  }
  /** Who uses the admin password. Undefined: there is none. */
  get passwordIdentity(): Identity | undefined {
    return this.password;
  }
  /** Differs for each password. */
  get passwordMark(): string {
    return this.passwordDigest.toString("hex");
  }

  /**
   * Returns the identity of a credential (empty: none), or why it is rejected. The messages are those of spec/rest.md
   * §2.2.
   */
  identify(credential: string): Identity | RpcError {
    if (this.version !== this.engine.authVersion) this.refresh();
    const known = this.byText.get(credential);
    if (known !== undefined) return this.valid(known);
    const text = credential.trim();
    if (this.password !== undefined && timingSafeEqual(digest(text), this.passwordDigest)) return this.password;
    if (this.needsNothing) return this.anonymous;
    if (text === "") return unauthenticated("missing API key");
    const identity = this.secret === undefined ? undefined : this.byHash.get(this.hashOf(text));
    if (identity === undefined || identity.gone !== undefined) return unauthenticated("invalid API key");
    if (credential === text) this.byText.set(text, identity);
    return this.valid(identity);
  }

  /** Returns the identity, or why it may not make calls now. */
  valid(identity: Identity): Identity | RpcError {
    if (this.version !== this.engine.authVersion) this.refresh();
    if (identity === this.anonymous && !this.needsNothing) return unauthenticated("missing API key");
    if (identity.gone !== undefined) return identity.gone;
    const isPerson = identity.credential === "sso";
    if (identity.expiresAtMs !== 0 && identity.expiresAtMs <= this.nowMs())
      return unauthenticated(isPerson ? "the token has expired; sign in again" : "expired API key");
    if (isPerson && identity.grantsVersion !== this.version) this.setGrants(identity);
    return identity;
  }

  /** Decodes all changes. Existing identities are updated. */
  refresh(): void {
    const { engine, version } = this;
    if (version === engine.authVersion) return;
    this.version = engine.authVersion;
    const changed = engine.takeChangedKeys();
    const secret = engine.entity(EntityKind.setting, Settings.authSecret);
    this.secret = secret?.text;
    this.hasKeys = secret !== undefined && secret.ints[0] === 1;
    if (version === -1) for (const { command } of this.keys()) this.setKey(command);
    else for (const hash of new Set(changed)) this.readKey(hash);
    if (version === -1 || engine.authVersion - version > changed.length) this.readRoles();
    for (const [text, identity] of this.byText) if (identity.gone !== undefined) this.byText.delete(text);
    this.used.clear();
    this.onChanged();
  }

  private readKey(hash: string): void {
    const record = this.engine.entity(EntityKind.apiKey, hash);
    const roles = this.engine.entitiesOf(EntityKind.keyRole, hash).map(({ text }) => textOf(text));
    if (record !== undefined) return this.setKey(fromBinary(ApiKeyCommandSchema, record.text), roles.sort());
    const identity = this.byHash.get(hash);
    if (identity !== undefined) identity.gone = unauthenticated("invalid API key");
    this.byHash.delete(hash);
  }

  private setKey(command: ApiKeyCommand, roles: readonly string[] = []): void {
    let identity = this.byHash.get(command.keyHash);
    if (identity === undefined) this.byHash.set(command.keyHash, (identity = new Identity("key", command.keyHash)));
    identity.name = command.name;
    identity.role = command.role;
    identity.roles = roles;
    identity.namespace = command.namespace || defaultNamespace;
    identity.setScope(command.queueScope);
    identity.expiresAtMs = Number(command.expiresAtMs);
    identity.gone = command.disabled ? unauthenticated("invalid API key") : undefined;
    this.setGrants(identity);
  }

  /** Reads custom roles, their assignment to keys, and limits. */
  private readRoles(): void {
    this.permissions = new Map(this.roles().map(({ request }) => [request.name, request.permissions]));
    this.limits = new Map(this.namespaces().map(({ name, limits }) => [name, limits]));
    const assigned = new Map<string, string[]>();
    for (const { key, text } of this.engine.entities(EntityKind.keyRole)) {
      const hash = textOf(key);
      const roles = assigned.get(hash);
      if (roles === undefined) assigned.set(hash, [textOf(text)]);
      else roles.push(textOf(text));
    }
    for (const [hash, identity] of this.byHash) {
      identity.roles = assigned.get(hash)?.sort() ?? [];
      this.setGrants(identity);
    }
  }

  private setGrants(identity: Identity): void {
    const custom = isBuiltIn(identity.role) ? identity.roles : [identity.role, ...identity.roles];
    identity.grants = custom.flatMap((name) => this.permissions.get(name) ?? []);
    identity.grantsVersion = this.version;
    identity.changed();
  }

  /** Rate limits for the keys of a namespace that differ from those of the server. */
  limitsOf(namespace: string): Partial<Limits> | undefined {
    return this.limits.get(namespace);
  }

  /** All keys, or those with a selected hash, oldest first. */
  keys(wanted: (keyHash: string) => boolean = () => true): KeyRecord[] {
    const found = this.engine.entities(EntityKind.apiKey).filter(({ key }) => wanted(textOf(key)));
    return found.map(({ text, nums }) => ({
      command: fromBinary(ApiKeyCommandSchema, text),
      createdMs: nums[KeyNumber.createdMs],
      lastUsedMs: nums[KeyNumber.lastUsedMs],
    }));
  }

  roles(): RoleRecord[] {
    return this.engine.entities(EntityKind.role).map(({ text, nums }) => ({
      request: fromBinary(SetRoleRequestSchema, text),
      createdMs: nums[RoleNumber.createdMs],
      updatedMs: nums[RoleNumber.updatedMs],
    }));
  }

  namespaces(): NamespaceRecord[] {
    return this.engine.entities(EntityKind.namespace).map(({ key, nums, ints }) => ({
      name: textOf(key),
      createdMs: nums[NamespaceNumber.createdMs],
      limits: Object.fromEntries(
        limitNames.flatMap((name, i) => ((ints[0] >> i) & 1 ? [[name, nums[NamespaceNumber.limits + i]]] : [])),
      ),
    }));
  }

  /** True if the namespace was created, has a key or has any data. */
  knowsNamespace(name: string): boolean {
    const { engine } = this;
    if (name === defaultNamespace || engine.entity(EntityKind.namespace, name) !== undefined) return true;
    if (engine.entity(EntityKind.namespaceNumber, name) !== undefined) return true;
    this.refresh();
    if (this.used.has(name)) return true;
    const prefix = `${name}::`;
    const used =
      [...this.identities()].some(({ namespace }) => namespace === name) ||
      [...engine.queueNames()].some((queue) => queue.startsWith(prefix));
    if (used) this.used.add(name);
    return used;
  }

  /** True if a credential is an API key, also if it is disabled or expired. */
  isKey(credential: string): boolean {
    return this.secret !== undefined && this.byHash.has(this.hashOf(credential.trim()));
  }

  /** The identity of a key. Undefined: the key does not exist. */
  identityOf(keyHash: string): Identity | undefined {
    this.refresh();
    return this.byHash.get(keyHash);
  }

  countKeys(namespace: string): number {
    let count = 0;
    for (const identity of this.identities()) if (identity.namespace === namespace) count++;
    return count;
  }

  /** All identities with a key. */
  identities(): Iterable<Identity> {
    return this.byHash.values();
  }

  /** True: the secret exists, so hashes can be computed. */
  get hasSecret(): boolean {
    this.refresh();
    return this.secret !== undefined;
  }

  /** Hash of a key: HMAC-SHA-256 with the secret of the cluster, in hexadecimal digits. */
  hashOf(key: string): string {
    return this.mac(key).toString("hex");
  }

  /**
   * Also for sessions, and for generated keys, which must be the same when a request is repeated. Their texts contain a
   * space, which keys cannot, so the hash of a chosen key never reveals them.
   */
  mac(text: string): Buffer {
    if (this.secret === undefined) throw new Error("the server has no secret yet");
    return createHmac("sha256", this.secret).update(text).digest();
  }
}

function textOf(bytes: Uint8Array): string {
  return decodeUtf8(bytes);
}

function digest(text: string): Buffer {
  return createHmac("sha256", "corvo").update(text).digest();
}
