// Rejects the changes to API keys and single sign-on that would leave the server without an admin, now or when a key
// expires. Authentication never turns off again, and only an admin can create an admin key.

import { rejected } from "@corvo/transport";
import { readGrant, type SsoSettings } from "../config/sso-settings.js";
import type { Directory } from "./key-directory.js";
import { defaultNamespace, type Identity, type Principal } from "./principal.js";

type Key = Pick<Identity, "role" | "namespace" | "queueScope" | "expiresAtMs">;

/** Returns until when an enabled key makes its owner an admin of the whole server, or 0 if it does not. */
function adminUntilMs({ role, namespace, queueScope, expiresAtMs }: Key): number {
  const isAdmin = role === "admin" && namespace === defaultNamespace && queueScope === "";
  return isAdmin ? expiresAtMs || Number.POSITIVE_INFINITY : 0;
}

function anyAdminUntilMs(directory: Directory, exceptHash = ""): number {
  let untilMs = 0;
  for (const key of directory.identities())
    if (key.gone === undefined && key.keyHash !== exceptHash) untilMs = Math.max(untilMs, adminUntilMs(key));
  return untilMs;
}

/**
 * Throws if changing a key would bring forward the time at which the server has no admin. `after` is undefined if the
 * key is revoked or disabled. Single sign-on counts only for a caller who has used it, because the server cannot know
 * whether the provider has any other admin.
 */
export function assertKeyLeavesAdmin(
  directory: Directory,
  who: Principal,
  keyHash: string,
  after: Key | undefined,
  nowMs: number,
): void {
  const key = directory.identityOf(keyHash);
  if (key === undefined || key.gone !== undefined || directory.passwordSet) return;
  if (who.overAll && who.identity.credential === "sso") return;
  const neededMs = adminUntilMs(key);
  if (neededMs <= nowMs || (after !== undefined && adminUntilMs(after) >= neededMs)) return;
  if (anyAdminUntilMs(directory, keyHash) >= neededMs) return;
  const lasting = key.expiresAtMs === 0 ? "never expires" : "lasts as long as this one";
  throw rejected(
    "WRONG_STATE",
    `This change would lock everyone out, because the server has no admin password and no other admin key that ${lasting}. First create such a key, for all queues of the namespace ${defaultNamespace}.`,
  );
}

/** Throws if new settings would take away the way in which admins sign in, and there is no other. */
export function assertSsoLeavesAdmin(directory: Directory, now: SsoSettings, next: SsoSettings, nowMs: number): void {
  const isLost = (has: (settings: SsoSettings) => boolean): boolean => has(now) && !has(next);
  if (!isLost(isOn) && !isLost(grantsAdmin)) return;
  if (directory.open || directory.passwordSet || anyAdminUntilMs(directory) > nowMs) return;
  throw rejected(
    "WRONG_STATE",
    "This change could lock everyone out, because admins sign in with these settings, and the server has neither an admin key nor an admin password. First create an admin key.",
  );
}

const isOn = ({ issuer, samlHeaders }: SsoSettings): boolean => issuer !== "" || samlHeaders;

function grantsAdmin({ groupRoles, defaultRole }: SsoSettings): boolean {
  return [...Object.values(groupRoles).flat(), defaultRole]
    .filter((grant) => grant !== "")
    .map(readGrant)
    .some(({ role, namespace = defaultNamespace }) => role === "admin" && namespace === defaultNamespace);
}
