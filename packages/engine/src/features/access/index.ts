// Stores API keys, custom roles, namespaces, sign-outs and the settings for single sign-on. The server decides who may do
// what. The log and the state contain only the hashes of keys.

import {
  type ApiKeyCommand,
  ApiKeyCommandSchema,
  AuthSecretCommandSchema,
  type EndSessionCommand,
  EndSessionCommandSchema,
  KeysUsedCommandSchema,
} from "@corvo/gen/corvo/internal/v1/auth_pb.js";
import { AuthService, SetApiKeyResponseSchema, SetRoleRequestSchema } from "@corvo/gen/corvo/v1/auth_pb.js";
import { NamespaceService, SetNamespaceRateLimitRequestSchema } from "@corvo/gen/corvo/v1/namespace_pb.js";
import { type Refusal, refuse, Verb } from "@corvo/protocol";
import { command, defineFeature, internalCommand, perEngine, respond } from "../../core/feature.js";
import type { Placement } from "../../core/placement.js";
import { tooMany } from "../../core/quotas.js";
import { tooManyNamespaces } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { type AnyRow, defineTable, type Key, type RowIn, type Table } from "../../core/table.js";
import { encodeUtf8, textOf } from "../../core/tables/bytes.js";
import { noNamespace } from "../../core/tables/entities.js";
import { defaultNamespace, getOrCreateNamespace, isOther, unknownNamespace } from "../../core/tenant.js";
import {
  addSharedMark,
  deletedNamespaces,
  isNamespaceStopped,
  listSharedMarks,
  markDeleted,
  shareMarks,
  unmarkDeleted,
} from "./deleted-namespaces.js";
import { settings } from "./settings.js";

const server = { owner: "server", administrative: true } as const;
/** The key is the hash. Each time that a key is disabled, its sessions end, so `timesDisabled` is a part of them. */
const apiKeys = defineTable({
  kind: 14,
  ...server,
  value: ApiKeyCommandSchema,
  numbers: ["createdMs", "lastUsedMs"],
  integers: ["timesDisabled"],
});
const roles = defineTable({ kind: 15, ...server, value: SetRoleRequestSchema, numbers: ["createdMs", "updatedMs"] });
/** The key is the hash of an API key, and the value is the name of one of its roles. */
const keyRoles = defineTable({ kind: 50, owner: "server" });
const namespaces = defineTable({
  kind: 16,
  ...server,
  value: SetNamespaceRateLimitRequestSchema,
  numbers: ["createdMs"],
});
/** The key is the user, and the value is the session's ID. The user's sessions that expire by `allUntilMs` are over too. */
const signOuts = defineTable({ kind: 53, ...server, numbers: ["expiresAtMs", "allUntilMs", "pausedMs"] });

/** A change of who may do what. A key is named by its hash and includes its roles; sign-outs are named by their user. */
export interface AuthChange {
  what: "key" | "role" | "deleted role" | "namespace" | "sign-out" | "sso";
  name: string;
}

const changes = perEngine(() => ({ version: 1, list: [] as AuthChange[] }));
const { method } = AuthService;
const keysMax = 100_000;
const rolesMax = 10_000;
const keyHashChars = 64;

export type StoredApiKey = ReturnType<typeof readKey>;
export type StoredRole = ReturnType<typeof readRole>;
export type StoredNamespace = ReturnType<typeof readNamespace>;

export const access = defineFeature({
  tables: [apiKeys, roles, keyRoles, namespaces, signOuts, settings],
  commands: [
    internalCommand(Verb.SET_API_KEY, ApiKeyCommandSchema, setApiKey),
    command(method.deleteApiKey, (s, { keyHash }) => {
      const isKnown = find(s, apiKeys, keyHash) !== undefined;
      for (const table of [apiKeys, keyRoles, signOuts])
        for (const row of table.findAll(s, noNamespace, keyHash)) row.remove();
      if (isKnown) noteChange(s, "key", keyHash);
      return { status: "deleted" };
    }),
    // This is not reported as a change, so no node reads the keys again.
    internalCommand(Verb.KEYS_USED, KeysUsedCommandSchema, (s, { keyHashes }) => {
      for (const key of keyHashes.flatMap((hash) => find(s, apiKeys, hash) ?? [])) key.lastUsedMs = s.logTimeMs;
    }),
    command(method.setRole, (s, request) => {
      const { name } = request;
      if (name === "") return refuse("REQUIRED", "name is required", { field: "name" });
      const known = find(s, roles, name);
      if (known === undefined && roles.count(s) >= rolesMax)
        return tooMany(`The server already has ${rolesMax} custom roles`, rolesMax);
      const role = known ?? roles.add(s, noNamespace, name);
      role.save(request);
      role[known ? "updatedMs" : "createdMs"] = s.logTimeMs;
      noteChange(s, "role", name);
      return { status: "ok" };
    }),
    command(method.deleteRole, (s, { name }) => {
      const role = find(s, roles, name);
      if (role !== undefined) {
        role.remove();
        for (const row of keyRoles.rows(s)) if (textOf(row.bytes) === name) row.remove();
        noteChange(s, "deleted role", name);
      }
      return { status: "deleted" };
    }),
    command(method.assignRole, (s, { keyHash, role }) => {
      if (find(s, apiKeys, keyHash) === undefined)
        return refuse("NOT_FOUND", "api key not found", { field: "key_hash" });
      if (find(s, roles, role) === undefined) return refuse("NOT_FOUND", `role "${role}" not found`, { field: "role" });
      if (findKeyRole(s, keyHash, role) === undefined) {
        keyRoles.add(s, noNamespace, keyHash, encodeUtf8(role));
        noteChange(s, "key", keyHash);
      }
      return { status: "ok" };
    }),
    command(method.unassignRole, (s, { keyHash, role }) => {
      const row = findKeyRole(s, keyHash, role);
      row?.remove();
      if (row !== undefined) noteChange(s, "key", keyHash);
      return { status: "deleted" };
    }),
    command(NamespaceService.method.createNamespace, (s, { name, shard }) => {
      const refusal = shard === undefined ? undefined : shardRefusal(s.placement, name, shard);
      if (refusal !== undefined) return refusal;
      if (name === defaultNamespace || find(s, namespaces, name))
        return refuse("ALREADY_EXISTS", `namespace "${name}" already exists`, { field: "name" });
      if (ensureNamespace(s, name, shard) === undefined) return tooManyNamespaces();
      return { name, status: "created", shard: s.placement.shards > 1 ? s.placement.byName.get(name) : undefined };
    }),
    command(NamespaceService.method.deleteNamespace, (s, { name }) => {
      const namespace = find(s, namespaces, name);
      if (namespace === undefined) return refuse("NOT_FOUND", `namespace "${name}" not found`);
      namespace.remove();
      markDeleted(s, name);
      noteChange(s, "namespace", name);
      return { status: "deleted" };
    }),
    command(NamespaceService.method.setNamespaceRateLimit, (s, request) => {
      const { name } = request;
      const namespace = name === defaultNamespace ? ensureNamespace(s, name) : find(s, namespaces, name);
      if (namespace === undefined) return refuse("NOT_FOUND", `namespace "${name}" not found`);
      const kept = request.keepOthers ? readNamespace(namespace).limits : {};
      const { readRps = kept.readRps, readBurst = kept.readBurst } = request;
      const { writeRps = kept.writeRps, writeBurst = kept.writeBurst } = request;
      namespace.save({ ...request, readRps, readBurst, writeRps, writeBurst });
      noteChange(s, "namespace", name);
      return { status: "updated" };
    }),
    command(method.setSsoSettings, (s, request) => {
      const row = settings.findOrAdd(s, noNamespace, "sso");
      row.save(request);
      row.updatedMs = s.logTimeMs;
      noteChange(s, "sso", "");
      return { status: "ok" };
    }),
    // Only the first secret counts, because another one would change the hashes of all keys.
    internalCommand(Verb.AUTH_SECRET, AuthSecretCommandSchema, (s, { secret }) => {
      if (find(s, settings, "auth_secret") !== undefined || secret.length !== 32) return;
      settings.add(s, noNamespace, "auth_secret", secret);
      changes(s).version++;
    }),
    internalCommand(Verb.END_SESSION, EndSessionCommandSchema, endSession),
  ],
  queries: {
    apiKeys: (s): StoredApiKey[] => Array.from(apiKeys.rows(s), readKey),
    apiKey: (s, _tenant, hash: string): StoredApiKey | undefined =>
      apiKeys.findAll(s, noNamespace, hash).map(readKey)[0],
    rolesOfKey: (s, _tenant, hash: string): string[] =>
      keyRoles.findAll(s, noNamespace, hash).map(({ bytes }) => textOf(bytes)),
    roles: (s): StoredRole[] => Array.from(roles.rows(s), readRole),
    role: (s, _tenant, name: string): StoredRole | undefined => roles.findAll(s, noNamespace, name).map(readRole)[0],
    namespaces: (s): StoredNamespace[] => Array.from(namespaces.rows(s), readNamespace),
    namespace: (s, _tenant, name: string): StoredNamespace | undefined =>
      namespaces.findAll(s, noNamespace, name).map(readNamespace)[0],
    deletedNamespaces,
    isNamespaceStopped: (s, _tenant, name: string): boolean => isNamespaceStopped(s, name),
    /** Returns the sessions that a user has ended. All sessions that expire by `allUntilMs` are over too. */
    signOuts(s, _tenant, user: string): { ids: string[]; allUntilMs: number } {
      const rows = signOuts.findAll(s, noNamespace, user);
      return {
        ids: rows.map(({ bytes }) => textOf(bytes)),
        allUntilMs: Math.max(0, ...rows.map(({ allUntilMs }) => allUntilMs)),
      };
    },
    /** Returns the secret for hashing keys, and whether there has ever been an enabled key. */
    authSecret(s): { secret: Uint8Array; hadKeys: boolean } | undefined {
      const row = find(s, settings, "auth_secret");
      return row && { secret: row.bytes, hadKeys: row.hadKeys };
    },
    /** Returns the encoded `SetSsoSettingsRequest`. */
    ssoSettings(s): { bytes: Uint8Array; updatedMs: number } | undefined {
      const row = find(s, settings, "sso");
      return row && { bytes: row.bytes, updatedMs: row.updatedMs };
    },
    /** Returns what has changed since the last call, so that a node needs to read only that again. */
    takeAuthChanges: (s): AuthChange[] => changes(s).list.splice(0),
  },
  properties: { authVersion: (s): number => changes(s).version },
  hooks: {
    hasNamespaces: (s) => namespaces.count(s) > 0 || undefined,
    listSharedSettings: listSharedMarks,
    addSharedSetting: addSharedMark,
    afterSplit: shareMarks,
    levelReached: shareMarks,
  },
});

function find<R extends AnyRow>(s: State, table: Table<R>, key: Key): R | undefined {
  return table.find(s, noNamespace, key);
}

function noteChange(s: State, what: AuthChange["what"], name: string): void {
  changes(s).version++;
  changes(s).list.push({ what, name });
}

function findKeyRole(s: State, keyHash: string, role: string): AnyRow | undefined {
  return keyRoles.findAll(s, noNamespace, keyHash).find(({ bytes }) => textOf(bytes) === role);
}

/** Creates or changes a key, and creates its namespace. */
function setApiKey(s: State, request: ApiKeyCommand): Refusal | undefined {
  const { keyHash, namespace, disabled } = request;
  if (keyHash.length !== keyHashChars) return refuse("REQUIRED", "key_hash is required", { field: "key_hash" });
  const known = find(s, apiKeys, keyHash);
  if (known === undefined && apiKeys.count(s) >= keysMax)
    return tooMany(`The server already has ${keysMax} API keys`, keysMax);
  // Changing a key of a deleted namespace, for example to disable it, must not bring the namespace back.
  const isNewInNamespace = known?.load().namespace !== namespace;
  if (isNewInNamespace && isOther(namespace) && ensureNamespace(s, namespace) === undefined) return tooManyNamespaces();
  const key = known ?? apiKeys.add(s, noNamespace, keyHash);
  key.save(request);
  if (known === undefined) key.createdMs = s.logTimeMs;
  else if (disabled) key.timesDisabled++;
  const secret = find(s, settings, "auth_secret");
  if (!disabled && secret !== undefined) secret.hadKeys = true;
  noteChange(s, "key", keyHash);
  respond(s, SetApiKeyResponseSchema, { status: "ok" });
  return undefined;
}

/** Returns the namespace's row, and creates it if needed. Returns undefined if there are too many namespaces. */
function ensureNamespace(s: State, name: string, shard?: number): RowIn<typeof namespaces> | undefined {
  const known = find(s, namespaces, name);
  const bytes = encodeUtf8(name);
  if (known !== undefined || getOrCreateNamespace(s, bytes, 0, bytes.length, shard) === unknownNamespace) return known;
  unmarkDeleted(s, name);
  const row = namespaces.add(s, noNamespace, name);
  row.createdMs = s.logTimeMs;
  noteChange(s, "namespace", name);
  return row;
}

function shardRefusal({ shards, byName }: Placement, name: string, shard: number): Refusal | undefined {
  if (shard < 0 || shard >= shards)
    return refuse("INVALID_VALUE", `Invalid value ${shard} for "shard": use a number from 0 to ${shards - 1}.`, {
      field: "shard",
    });
  const current = byName.get(name) ?? shard;
  const message = `Namespace "${name}" is already in shard ${current} and cannot move to shard ${shard}. Omit the shard, or choose another name.`;
  return current === shard ? undefined : refuse("WRONG_STATE", message, { field: "shard" });
}

const sessionsOfUserMax = 16;
/** Once there are this many sign-outs, a user who already has one gets no additional row. */
const crowded = 100_000;
/** Keys alone cannot reach it: they have at most `crowded` rows, and one for each of at most 100,000 keys. */
const sessionsMax = 300_000;

/**
 * Remembers a sign-out until the session would have expired. An ended session never becomes valid again: when a user has
 * too many sign-outs, the oldest is replaced by ending all sessions of that user that are as old.
 */
function endSession(s: State, { id, user, expiresAtMs }: EndSessionCommand): Refusal | undefined {
  const neededUntilMs = (row: RowIn<typeof signOuts>): number => Math.max(row.expiresAtMs, row.allUntilMs);
  for (const row of signOuts.rows(s)) {
    // The rest of the session must also have passed in serving time, because the clock may be ahead.
    if (neededUntilMs(row) > Math.min(s.logTimeMs, s.servingMs + row.pausedMs)) break;
    row.remove();
  }
  const isKey = user.length === keyHashChars; // Other users have shorter names.
  if (isKey && find(s, apiKeys, user) === undefined) return undefined; // Deleting the key has ended its sessions.
  const own = signOuts.findAll(s, noNamespace, user);
  const replaced = own.length < (signOuts.count(s) < crowded ? sessionsOfUserMax : 1) ? undefined : own[0];
  if (replaced === undefined && !isKey && signOuts.count(s) >= sessionsMax)
    return refuse(
      "QUOTA_EXCEEDED",
      `The server already tracks ${sessionsMax} signed-out sessions, which is the limit. Try again after some of them have expired.`,
    );
  const row = signOuts.add(s, noNamespace, user, id);
  Object.assign(row, { expiresAtMs: Number(expiresAtMs), pausedMs: s.pausedMs });
  if (replaced !== undefined) row.allUntilMs = neededUntilMs(replaced);
  replaced?.remove();
  noteChange(s, "sign-out", textOf(user));
  return undefined;
}

function readKey(key: RowIn<typeof apiKeys>) {
  const { serial, createdMs, lastUsedMs, timesDisabled } = key;
  return { command: key.load(), serial, createdMs, lastUsedMs, timesDisabled };
}

function readRole(role: RowIn<typeof roles>) {
  return { request: role.load(), createdMs: role.createdMs, updatedMs: role.updatedMs };
}

/** `limits` has only the rate limits that are set. */
function readNamespace(row: RowIn<typeof namespaces>) {
  const request = row.load();
  const limits: { readRps?: number; readBurst?: number; writeRps?: number; writeBurst?: number } = {};
  for (const name of ["readRps", "readBurst", "writeRps", "writeBurst"] as const)
    if (request[name] !== undefined) limits[name] = request[name];
  return { name: row.key, createdMs: row.createdMs, limits };
}
