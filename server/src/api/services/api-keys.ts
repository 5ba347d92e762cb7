// Lists, creates, changes and revokes API keys. The log stores only a keyed hash of each key's secret. Most checks here
// prevent callers from gaining more access than they have, or from using these methods to guess other callers' keys.

import { createHash, randomBytes } from "node:crypto";
import { ApiKeyCommandSchema, AuthSecretCommandSchema } from "@corvo/gen/corvo/internal/v1/auth_pb.js";
import { AuthService, SetApiKeyRequestSchema } from "@corvo/gen/corvo/v1/auth_pb.js";
import { limits, nodeRequestIdPrefix, queueScopeFault, Verb } from "@corvo/protocol";
import { type Call, rejected } from "@corvo/transport";
import { newAccessKeyId, secretAccessKeyOf } from "../../auth/aws-credentials.js";
import type { Guard } from "../../auth/guard.js";
import { generatedKeyPattern, keyHashPattern } from "../../auth/key-directory.js";
import { assertKeyLeavesAdmin } from "../../auth/last-admin.js";
import { defaultNamespace, frozen, type Principal, sees } from "../../auth/principal.js";
import type { KeyRecord } from "../../auth/records.js";
import { forbidden, mustExistHeader, noNamespace } from "../../auth/refusals.js";
import { guesses } from "../../auth/wrong-credentials.js";
import { changedSettings, submit } from "../../rpc/changes.js";
import { command } from "../../rpc/commands.js";
import type { RpcDeps } from "../../rpc/deps.js";
import type { LongRead } from "../../rpc/read-turns.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import { timestamp } from "../../util/messages.js";
import { longRead } from "../interceptors/read-turns.js";
import { checkByteLimits, invalid, principal } from "./auth-checks.js";

export const apiKeyMethods = (deps: RpcDeps): Handlers<typeof AuthService> => ({
  async listApiKeys(_request, context) {
    const call = callOf(context);
    const keys = await longRead(deps, call, (read) => listVisibleKeys(deps, call, read));
    return {
      keys: keys.map(({ command, createdMs, lastUsedMs }) => ({
        keyHash: command.keyHash,
        name: command.name,
        namespace: command.namespace,
        role: command.role,
        roles: [...(deps.guard.directory.identityOf(command.keyHash)?.roles ?? [])],
        callerId: deps.guard.directory.identityOf(command.keyHash)?.callerId,
        queueScope: command.queueScope,
        enabled: !command.disabled,
        createdAt: timestamp(createdMs),
        lastUsedAt: timestamp(lastUsedMs),
        expiresAt: timestamp(Number(command.expiresAtMs)),
      })),
    };
  },
  async setApiKey(request, context) {
    const { guard } = deps;
    const call = callOf(context);
    const who = principal(call);
    checkByteLimits(SetApiKeyRequestSchema, request, "AUTH_ERROR");
    const scopeFault = queueScopeFault(request.queueScope);
    if (scopeFault !== undefined) throw invalid("queue_scope", scopeFault);
    if (!who.seesAll && request.namespace !== "" && request.namespace !== who.namespace)
      throw forbidden(`You only have access to the namespace ${who.namespace}.`);
    const given = request.key.trim();
    const namespace = request.namespace || who.namespace;
    if (call.header(mustExistHeader) !== undefined && !guard.directory.knowsNamespace(namespace))
      throw noNamespace(namespace);
    const givenExpiryMs = request.expiresAt === "" ? 0 : parseRfc3339(request.expiresAt);
    if (givenExpiryMs === undefined) throw invalid("expires_at", "expires_at must be RFC3339 timestamp");
    const text = (): string => (given !== "" ? given : generateKey(deps, who, namespace, request.requestId));
    const hash = guard.directory.hasSecret ? guard.directory.hashOf(text()) : undefined;
    if (hash !== undefined) {
      // A caller who supplies its own key can tell from the errors below whether that key already exists, and could use
      // this to guess other callers' keys. Such requests are therefore rate limited.
      if (given !== "") limitGuesses(guard, who, hash);
      assertMayChange(guard, who, hash);
    }
    // When an existing key is updated, settings that the request omits keep their values from `before`. Those values
    // cannot become stale during this request, because changes to keys and roles run one at a time.
    const before = given === "" || hash === undefined ? undefined : guard.directory.key(hash)?.command;
    const role = request.role || before?.role || "readonly";
    const queueScope = request.queueScope || (before?.queueScope ?? "");
    const expiresAtMs = givenExpiryMs || Number(before?.expiresAtMs ?? 0);
    const enabled = request.enabled ?? !before?.disabled;
    guard.granting.assertMayGrantRoles(who, [role]);
    guard.granting.assertMayGrantReach(who, { namespace, queueScope, expiresAtMs });
    if (guard.directory.open && enabled) checkFirstKey({ role, namespace, queueScope, expiresAtMs });
    if (hash !== undefined) {
      checkChosenKey(guard, who, given, hash);
      if (request.namespace === "") checkNamespaceIsKept(guard, hash, namespace);
      const after = enabled ? { role, namespace, queueScope, expiresAtMs } : undefined;
      assertKeyLeavesAdmin(guard.directory, who, hash, after, deps.nowMs());
    }
    if (before?.namespace !== namespace && guard.directory.wasDeleted(namespace))
      throw invalid(
        "namespace",
        `The namespace ${namespace} was deleted. Create it again before you give it a key, or choose another namespace.`,
      );
    if (request.validateOnly) {
      call.addHeader("corvo-validate-only", "true");
      return {};
    }
    await ensureAuthSecret(deps, call);
    const key = text();
    const keyHash = guard.directory.hashOf(key);
    if (guard.directory.identityOf(keyHash) === undefined) {
      checkQuota(guard, namespace);
      checkUnambiguous(guard, key, keyHash);
    } else if (given === "") {
      // A generated key exists only if an earlier attempt of this request has created it, so this one changes nothing.
      changedSettings.set(call, []);
    }
    checkScopes(guard, namespace, keyHash, queueScope);
    await submit(deps, call, Verb.SET_API_KEY, ApiKeyCommandSchema, {
      keyHash,
      name: request.name,
      namespace,
      role,
      queueScope,
      disabled: !enabled,
      expiresAtMs: BigInt(expiresAtMs),
      requestId: storedId(request.requestId),
      accessKeyId: guard.directory.key(keyHash)?.command.accessKeyId,
    });
    return { status: "ok", apiKey: key, keyHash };
  },
  async issueSqsCredentials({ keyHash, validateOnly }, context) {
    const { directory, granting } = deps.guard;
    const call = callOf(context);
    const who = principal(call);
    const key = directory.identityOf(keyHash);
    if (key === undefined || !sees(who, key)) throw rejected("NOT_FOUND", "api key not found", { field: "key_hash" });
    // The credentials are as good as the key itself.
    granting.assertMayGrantRoles(who, [key.role, ...key.roles]);
    granting.assertMayGrantReach(who, key);
    if (deps.replica.engine.level < 2)
      throw rejected(
        "UNSUPPORTED",
        "Credentials for SQS become available when the cluster has reached engine level 2.",
      );
    if (validateOnly) {
      call.addHeader("corvo-validate-only", "true");
      return {};
    }
    const accessKeyId = key.accessKeyId || newAccessKeyId();
    if (key.accessKeyId === "") {
      const stored = { ...directory.key(keyHash)!.command, accessKeyId, requestId: "" };
      await submit(deps, call, Verb.SET_API_KEY, ApiKeyCommandSchema, stored);
    }
    return { accessKeyId, secretAccessKey: secretAccessKeyOf(directory, keyHash, accessKeyId) };
  },
  async deleteApiKey(request, context) {
    const call = callOf(context);
    const { byName } = request;
    if (byName !== "" && !keyHashPattern.test(request.keyHash))
      throw invalid("key_hash", "When you set `by_name`, the field `key_hash` must contain the hash of an API key.");
    const { guard } = deps;
    const who = principal(call);
    // The caller may identify the key by its hash or by its secret. Any value that is not a known hash could be an
    // attempt to guess a secret, so such requests are rate limited.
    if (!isAdmin(who) && guard.directory.identityOf(request.keyHash) === undefined) spendGuess(guard, who);
    // A client normally identifies the key by its hash or by its secret, and sends either one in `keyHash`. If `byName`
    // is set, the client has looked up the hash by the key's name, so the value is never treated as a secret.
    const hash = byName === "" ? resolveKeyHash(guard, who, request.keyHash) : request.keyHash;
    if (byName !== "" && guard.directory.hasSecret) checkName(guard, who, request.keyHash, byName);
    if (hash !== undefined) assertMayRevoke(guard, who, hash);
    if (hash !== undefined && reachable(guard, who, hash))
      assertKeyLeavesAdmin(guard.directory, who, hash, undefined, deps.nowMs());
    const revoke = command(deps, AuthService.method.deleteApiKey);
    if (request.validateOnly) return revoke(request, context);
    if (hash !== undefined && hash !== request.keyHash && isAdmin(who)) limitGuesses(guard, who, hash);
    if (hash !== undefined && reachable(guard, who, hash))
      await revoke({ ...request, keyHash: hash, byName: "" }, context);
    return { status: "deleted" };
  },
});

/**
 * Returns the API keys that the caller may see, newest first. It yields to other requests regularly, because checking
 * the queue scopes of up to 10,000 keys is slow.
 */
async function listVisibleKeys({ guard }: RpcDeps, call: Call, read: LongRead): Promise<KeyRecord[]> {
  const who = frozen(principal(call));
  const { directory } = guard;
  directory.refresh();
  const shown: KeyRecord[] = [];
  for (const key of [...directory.identities()]) {
    if (call.aborted) return [];
    const record = sees(who, key) ? directory.key(key.keyHash) : undefined;
    if (record !== undefined) shown.push(record);
    const pause = read.end();
    if (pause !== undefined) await pause;
  }
  return shown.reverse();
}

/** The maximum number of keys in a namespace, so that one tenant cannot use up the server's limit. */
export const keyLimits = { ofDefault: 10_000, ofOthers: 1000 };

function checkQuota({ directory }: Guard, namespace: string): void {
  const most = namespace === defaultNamespace ? keyLimits.ofDefault : keyLimits.ofOthers;
  if (directory.countKeys(namespace) < most) return;
  throw rejected(
    "QUOTA_EXCEEDED",
    `The namespace ${namespace} has reached its limit of ${most} API keys. Revoke some keys first.`,
  );
}

/**
 * Throws if a new API key's secret equals another key's hash, or if its hash equals another key's secret. A key can be
 * revoked by either value, so such a value would be ambiguous.
 */
function checkUnambiguous({ directory }: Guard, key: string, keyHash: string): void {
  if (directory.identityOf(key) !== undefined || directory.isKey(keyHash))
    throw invalid("key", "An API key cannot be the same as the hash of another key. Choose a different key.");
}

/**
 * Checks a request to revoke an API key by name, after the client has resolved `name` to `keyHash`. Throws if the key
 * has been renamed since then. Also throws if `name` equals the secret of another key, because it is then unclear which
 * key the user means.
 */
function checkName(guard: Guard, who: Principal, keyHash: string, name: string): void {
  const { directory } = guard;
  // The error below reveals whether `name` is the secret of an API key, so it could be used to guess secrets. The
  // request is therefore rate limited, unless the caller is an admin.
  if (!isAdmin(who)) spendGuess(guard, who);
  const other = directory.identityOf(directory.hashOf(name.trim()));
  if (other !== undefined && other.keyHash !== keyHash && sees(who, other))
    throw invalid(
      "key_hash",
      `The value that you sent is both the name of the key ${keyHash} and the secret of the key ${other.keyHash}. Use the hash of the key that you mean.`,
    );
  const named = directory.identityOf(keyHash);
  if (named !== undefined && sees(who, named) && named.name !== name)
    throw invalid(
      "key_hash",
      `The key ${keyHash} no longer has this name, so nothing was revoked. List the keys and try again.`,
    );
}

/**
 * The maximum combined length, in characters, of the queue scopes of all API keys in a namespace. The limit exists
 * because `ListApiKeys` returns all keys in one response.
 */
const scopesCharsMax = 500_000;

function checkScopes({ directory }: Guard, namespace: string, keyHash: string, scope: string): void {
  if (scope === "") return;
  let chars = scope.length;
  for (const key of directory.identities())
    if (key.namespace === namespace && key.keyHash !== keyHash) chars += key.queueScope.length;
  if (chars <= scopesCharsMax) return;
  const text = `The queue scopes of all keys in the namespace ${namespace} exceed the limit of ${scopesCharsMax} characters in total. Use shorter scopes, or revoke some keys.`;
  throw rejected("QUOTA_EXCEEDED", text, { field: "queue_scope" });
}

/**
 * The first enabled key turns on authentication permanently, so it must be an unrestricted admin key. Otherwise nobody
 * could create further keys.
 */
function checkFirstKey(key: { role: string; namespace: string; queueScope: string; expiresAtMs: number }): void {
  const refuse = (field: string, wanted: string): never => {
    throw invalid(
      field,
      `The first enabled key turns on authentication, so ${field} must be ${wanted}. Create an unrestricted admin key first, or start the server with an admin password.`,
    );
  };
  if (key.role !== "admin") refuse("role", '"admin"');
  if (key.namespace !== defaultNamespace) refuse("namespace", `"${defaultNamespace}"`);
  if (key.queueScope !== "") refuse("queue_scope", "empty");
  if (key.expiresAtMs !== 0) refuse("expires_at", "empty");
}

/** Parses an RFC 3339 time to Unix milliseconds. Returns undefined if the text is invalid. */
function parseRfc3339(text: string): number | undefined {
  if (!/^\d{4}-\d{2}-\d{2}[Tt]\d{2}:\d{2}:\d{2}(\.\d+)?([Zz]|[+-]\d{2}:\d{2})$/.test(text)) return undefined;
  const ms = Date.parse(text.toUpperCase());
  return Number.isNaN(ms) ? undefined : Math.max(1, ms);
}

/**
 * Generates a new API key. Without a request ID, the key is random. With a request ID, it is derived from that ID, the
 * caller, the server's signing key and the current hour, so that a retry returns the same key.
 *
 * The engine remembers a request ID for an hour. After that, a request with the same ID gets a different key, because
 * the first key may have been revoked in the meantime.
 */
function generateKey({ guard, nowMs }: RpcDeps, who: Principal, namespace: string, requestId: string): string {
  const keyOf = (bytes: Buffer): string => `corvo_${bytes.toString("base64url")}`;
  if (requestId === "") return keyOf(randomBytes(32));
  const { directory, signing } = guard;
  // The new API key is derived from the request ID, which is unique only within the caller's namespace. That namespace
  // is therefore part of the input too, even if the new key belongs to a different namespace.
  const sender = `${who.identity.credential}${who.identity.keyHash} ${who.namespace}`;
  const atMs = nowMs();
  const hourAgoMs = atMs - limits.requestIdKeepMs;
  const textAt = (ms: number): string =>
    `key ${sender} ${namespace} ${Math.floor(ms / limits.requestIdKeepMs)} ${requestId}`;
  const earlier = [hourAgoMs, atMs].flatMap((ms) => signing.accepted(textAt(ms))).map(keyOf);
  const made = earlier.find((key) => (directory.key(directory.hashOf(key))?.createdMs ?? 0) > hourAgoMs);
  return made ?? keyOf(signing.sign(textAt(atMs)));
}

/**
 * Hashes a request ID before it is written to the Raft log. Generated API keys are derived from the request ID, and the
 * other inputs are already on disk. Storing the plain ID would let anyone with the data directory recompute the key.
 */
function storedId(requestId: string): string {
  if (requestId === "") return "";
  return `${requestId.startsWith(nodeRequestIdPrefix) ? nodeRequestIdPrefix : ""}${createHash("sha256").update(requestId).digest("hex")}`;
}

/** Creates the cluster's secret for hashing keys, unless it already exists. */
export async function ensureAuthSecret(deps: RpcDeps, call: Call): Promise<void> {
  if (deps.guard.directory.hasSecret) return;
  await submit(deps, call, Verb.AUTH_SECRET, AuthSecretCommandSchema, { secret: randomBytes(32) });
}

/**
 * Applies the rate limit that prevents callers from guessing API keys. The limit is needed because an attempt to create
 * or revoke a key reveals whether that key exists in another namespace.
 *
 * Server-wide admins are exempt. A namespace's admins are exempt only for keys that they can already see. Other callers
 * are never exempt, because they could then recognize a correct guess by the absence of a rate limit error.
 */
function limitGuesses(guard: Guard, who: Principal, keyHash: string): void {
  const known = guard.directory.identityOf(keyHash);
  if (who.seesAll || (isAdmin(who) && known !== undefined && sees(who, known))) return;
  spendGuess(guard, who);
}

/**
 * Reports whether the caller is an admin whose access does not expire. Such a caller already has all the rights of the
 * keys that it can see, and so gains nothing by guessing their secrets.
 */
function isAdmin({ identity: { role, credential, expiresAtMs } }: Principal): boolean {
  return role === "admin" && (credential !== "key" || expiresAtMs === 0);
}

function spendGuess(guard: Guard, who: Principal): void {
  const limits = { readRps: 0, readBurst: 0, writeRps: guesses.rps, writeBurst: guesses.burst };
  const limited = guard.chosenKeys.spend(who.namespace, "write", 1, limits);
  if (limited !== undefined) throw limited;
}

/**
 * Throws unless the caller may change this API key. The caller must be allowed to see the key and to revoke it. The key
 * keeps its additional roles after the change, so the caller must also be allowed to grant those roles.
 */
function assertMayChange(guard: Guard, who: Principal, keyHash: string): void {
  if (!reachable(guard, who, keyHash))
    throw forbidden("You cannot change this key because it belongs to another user.");
  assertMayRevoke(guard, who, keyHash);
  guard.granting.assertMayGrantRoles(who, guard.directory.identityOf(keyHash)?.roles ?? []);
}

/**
 * Prevents a tenant from recreating another tenant's revoked API key, by rejecting any new, caller-chosen key that
 * looks like a generated key. The old owner's clients may still send the revoked key, so their jobs would go to whoever
 * recreated it.
 */
function checkChosenKey({ directory }: Guard, who: Principal, given: string, keyHash: string): void {
  if (!who.overAll && generatedKeyPattern.test(given) && directory.identityOf(keyHash) === undefined)
    throw invalid(
      "key",
      "A key that you choose must not look like a generated key. Choose a different key, or leave the field empty to generate one.",
    );
}

/**
 * Throws if an update that omits `namespace` would move an existing API key into the caller's namespace. Moving a
 * tenant's admin key to `default` by accident would give that key access to the whole server.
 */
function checkNamespaceIsKept({ directory }: Guard, keyHash: string, namespace: string): void {
  const now = directory.identityOf(keyHash)?.namespace ?? namespace;
  if (now !== namespace)
    throw invalid(
      "namespace",
      `This key belongs to the namespace ${now}. Set namespace explicitly, either to keep the key there or to move it.`,
    );
}

/** Only admins may change admin keys. Otherwise a caller with a custom role could lock out all admins. */
function assertMayRevoke({ directory }: Guard, who: Principal, keyHash: string): void {
  const key = directory.identityOf(keyHash);
  if (key?.role === "admin" && who.identity.role !== "admin" && sees(who, key))
    throw forbidden("Only an admin can change or revoke an admin key.");
}

/**
 * Returns false if the API key exists but is hidden from the caller. Returns true if the caller may see the key, or if
 * the key does not exist.
 */
export function reachable(guard: Guard, who: Principal, keyHash: string): boolean {
  const known = guard.directory.identityOf(keyHash);
  return known === undefined || sees(who, known);
}

/**
 * Returns the hash of an API key. `text` can be either the hash itself or the key's secret. The result can be undefined
 * if the server has never had any keys.
 */
function resolveKeyHash(guard: Guard, who: Principal, text: string): string | undefined {
  const { directory } = guard;
  if (directory.identityOf(text) !== undefined) return text;
  const ofText = directory.hasSecret ? directory.hashOf(text.trim()) : undefined;
  // The text could be a secret even if it has the format of a hash, because users can choose their own secrets.
  const isKey = ofText !== undefined && directory.identityOf(ofText) !== undefined && reachable(guard, who, ofText);
  return keyHashPattern.test(text) && !isKey ? text : ofText;
}
