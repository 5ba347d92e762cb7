// Defines type aliases for the API keys, roles, namespaces and sign-outs that the engine stores.

import type { Reads, StoredApiKey, StoredNamespace, StoredRole } from "@corvo/engine";
import { CustomRole } from "./roles.js";

export type KeyRecord = StoredApiKey;
export type NamespaceRecord = StoredNamespace;
export type SignOuts = ReturnType<Reads["signOuts"]>;

/** A stored custom role, with its permissions compiled. */
export interface RoleRecord extends StoredRole {
  role: CustomRole;
}

export function roleRecord(stored: StoredRole): RoleRecord {
  const { permissions, name, hideData } = stored.request;
  return { ...stored, role: new CustomRole(permissions, name, hideData) };
}
