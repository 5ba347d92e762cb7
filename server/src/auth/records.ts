import { fromBinary } from "@bufbuild/protobuf";
import { EndedSessionNumber, type EntityRecord, KeyNumber, NamespaceNumber, RoleNumber } from "@corvo/engine";
import { type ApiKeyCommand, ApiKeyCommandSchema } from "@corvo/gen/corvo/internal/v1/auth_pb.js";
import { type SetRoleRequest, SetRoleRequestSchema } from "@corvo/gen/corvo/v1/auth_pb.js";
import { decodeUtf8 } from "@corvo/protocol";
import { CustomRole } from "./roles.js";
import type { Limits } from "./token-buckets.js";

/** An API key from the state. */
export interface KeyRecord {
  command: ApiKeyCommand;
  createdMs: number;
  /** 0: never. */
  lastUsedMs: number;
}

export function keyRecord({ text, nums }: EntityRecord): KeyRecord {
  const command = fromBinary(ApiKeyCommandSchema, text);
  return { command, createdMs: nums[KeyNumber.createdMs], lastUsedMs: nums[KeyNumber.lastUsedMs] };
}

/** A custom role from the state. */
export interface RoleRecord {
  request: SetRoleRequest;
  role: CustomRole;
  createdMs: number;
  /** 0: never changed. */
  updatedMs: number;
}

export function roleRecord({ text, nums }: EntityRecord): RoleRecord {
  const request = fromBinary(SetRoleRequestSchema, text);
  const role = new CustomRole(request.permissions);
  return { request, role, createdMs: nums[RoleNumber.createdMs], updatedMs: nums[RoleNumber.updatedMs] };
}

/** A namespace from the state. */
export interface NamespaceRecord {
  name: string;
  createdMs: number;
  limits: Partial<Limits>;
}

const limitNames = ["readRps", "readBurst", "writeRps", "writeBurst"] as const;

export function namespaceRecord({ key, nums, ints }: EntityRecord): NamespaceRecord {
  return {
    name: decodeUtf8(key),
    createdMs: nums[NamespaceNumber.createdMs],
    limits: Object.fromEntries(
      limitNames.flatMap((name, i) => ((ints[0] >> i) & 1 ? [[name, nums[NamespaceNumber.limits + i]]] : [])),
    ),
  };
}

/** The sessions that a user has ended. */
export interface SignOuts {
  ids: readonly string[];
  /** All that expire by this time are over, too. */
  allUntilMs: number;
}

export function signOuts(rows: readonly EntityRecord[]): SignOuts {
  return {
    ids: rows.map(({ text }) => decodeUtf8(text)),
    allUntilMs: Math.max(0, ...rows.map(({ nums }) => nums[EndedSessionNumber.allUntilMs])),
  };
}
