import { fromBinary } from "@bufbuild/protobuf";
import type { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  encodeApiKeyCommand,
  encodeAuditEntry,
  encodeAuthSecretCommand,
  encodeKeysUsedCommand,
} from "@corvo/gen/corvo/internal/v1/auth_fast.js";
import { AuditEntrySchema } from "@corvo/gen/corvo/internal/v1/auth_pb.js";
import {
  encodeAssignRoleRequest,
  encodeDeleteApiKeyRequest,
  encodeDeleteRoleRequest,
  encodeSetRoleRequest,
  encodeSetSsoSettingsRequest,
  encodeUnassignRoleRequest,
} from "@corvo/gen/corvo/v1/auth_fast.js";
import { encodeQuietWorkerRequest } from "@corvo/gen/corvo/v1/cluster_fast.js";
import { QuietWorkerResponseSchema } from "@corvo/gen/corvo/v1/cluster_pb.js";
import {
  encodeCreateNamespaceRequest,
  encodeDeleteNamespaceRequest,
  encodeSetNamespaceRateLimitRequest,
} from "@corvo/gen/corvo/v1/namespace_fast.js";
import { CreateNamespaceResponseSchema } from "@corvo/gen/corvo/v1/namespace_pb.js";
import { Verb } from "@corvo/protocol";
import type { Engine } from "../src/index.js";
import type { Answer } from "./kit.js";
import { allAuditRows } from "./kit.js";

const decoder = new TextDecoder();

/** Context of lines about keys, roles and namespaces. */
export interface AuthLines {
  engine: Engine;
  /** Log time 0 of the transcript. */
  epochMs: number;
  given(verb: Verb, write: (w: Writer) => void): Answer;
  told(answer: Answer, say: (bytes: Uint8Array) => string): string;
}

/** In a transcript, the hash of a key is a letter. */
const hashOf = (letter: string): string => letter.repeat(64);

/** Executes lines about keys, roles and namespaces. Undefined: the verb is another one. */
export function authLine(
  { engine, epochMs, given, told }: AuthLines,
  verb: string,
  words: string[],
  args: Map<string, string>,
): string | undefined {
  const status = (bytes: Uint8Array): string => decoder.decode(bytes.subarray(2));
  const [first = "", second = ""] = words;
  const key = hashOf(first);
  const number = (name: string): number | undefined => (args.has(name) ? Number(args.get(name)) : undefined);
  switch (verb) {
    case "set-key":
      return told(
        given(Verb.SET_API_KEY, (w) =>
          encodeApiKeyCommand(w, {
            keyHash: key,
            name: args.get("name"),
            namespace: args.get("namespace") ?? "default",
            role: args.get("role") ?? "readonly",
            queueScope: args.get("scope"),
            disabled: args.has("disabled"),
          }),
        ),
        status,
      );
    case "delete-key":
      return told(
        given(Verb.DELETE_API_KEY, (w) => encodeDeleteApiKeyRequest(w, { keyHash: key })),
        status,
      );
    case "set-role":
      return told(
        given(Verb.SET_ROLE, (w) =>
          encodeSetRoleRequest(w, {
            name: first,
            permissions: words
              .slice(1)
              .map((word) => ({ resource: word.split(":")[0], actions: word.split(":")[1].split("+") })),
          }),
        ),
        status,
      );
    case "delete-role":
      return told(
        given(Verb.DELETE_ROLE, (w) => encodeDeleteRoleRequest(w, { name: first })),
        status,
      );
    case "assign":
      return told(
        given(Verb.ASSIGN_ROLE, (w) => encodeAssignRoleRequest(w, { keyHash: key, role: second })),
        status,
      );
    case "unassign":
      return told(
        given(Verb.UNASSIGN_ROLE, (w) => encodeUnassignRoleRequest(w, { keyHash: key, role: second })),
        status,
      );
    case "create-namespace":
      return told(
        given(Verb.CREATE_NAMESPACE, (w) => encodeCreateNamespaceRequest(w, { name: first })),
        (bytes) => {
          const r = fromBinary(CreateNamespaceResponseSchema, bytes);
          return `${r.name} ${r.status}`;
        },
      );
    case "delete-namespace":
      return told(
        given(Verb.DELETE_NAMESPACE, (w) => encodeDeleteNamespaceRequest(w, { name: first })),
        status,
      );
    case "limit-namespace":
      return told(
        given(Verb.SET_NAMESPACE_RATE_LIMIT, (w) =>
          encodeSetNamespaceRateLimitRequest(w, {
            name: first,
            readRps: number("read"),
            readBurst: number("read-burst"),
            writeRps: number("write"),
            writeBurst: number("write-burst"),
          }),
        ),
        status,
      );
    case "set-sso":
      return told(
        given(Verb.SET_SSO_SETTINGS, (w) => encodeSetSsoSettingsRequest(w, { provider: first })),
        status,
      );
    case "secret":
      given(Verb.AUTH_SECRET, (w) =>
        encodeAuthSecretCommand(w, { secret: new Uint8Array(Number(args.get("bytes") ?? 32)).fill(Number(first)) }),
      );
      return `secret of ${engine.authSecret()?.secret[0] ?? "nobody"}`;
    case "used":
      given(Verb.KEYS_USED, (w) => encodeKeysUsedCommand(w, { keyHashes: words.map(hashOf) }));
      return "noted";
    case "audit":
      given(Verb.AUDIT, (w) => encodeAuditEntry(w, { principal: first, path: second, statusCode: 200 }));
      return "added";
    case "audit-rows":
      return (
        engine
          .auditRecords(allAuditRows)
          .rows.reverse()
          .map(({ entry, createdMs }) => {
            const row = fromBinary(AuditEntrySchema, entry);
            return `${row.principal} ${row.path} at=${createdMs - epochMs}`;
          })
          .join(" | ") || "none"
      );
    case "keys":
      return (
        engine
          .apiKeys()
          .map(({ command, createdMs, lastUsedMs }) => {
            const { keyHash, name, namespace, role, queueScope, disabled } = command;
            const roles = engine.rolesOfKey(keyHash).map((one) => `+${one}`);
            const used = lastUsedMs === 0 ? "" : ` used=${lastUsedMs - epochMs}`;
            const scope = queueScope === "" ? "" : ` scope=${queueScope}`;
            return `${keyHash[0]} ${name} ${[role, ...roles].join("")}@${namespace}${scope}${disabled ? " disabled" : ""} made=${createdMs - epochMs}${used}`;
          })
          .join(" | ") || "none"
      );
    case "roles":
      return (
        engine
          .roles()
          .map(({ request: role }) => {
            return `${role.name}=${role.permissions.map((one) => `${one.resource}:${one.actions.join("+")}`).join(" ")}`;
          })
          .join(" | ") || "none"
      );
    case "namespaces":
      return (
        engine
          .namespaces()
          .map(({ name, limits: { readRps, readBurst, writeRps, writeBurst } }) => {
            const limits = Object.entries({
              read: readRps,
              "read-burst": readBurst,
              write: writeRps,
              "write-burst": writeBurst,
            });
            return name + limits.map(([limit, value]) => (value === undefined ? "" : ` ${limit}=${value}`)).join("");
          })
          .join(" | ") || "none"
      );
    case "quiet-worker":
    case "stop-worker":
    case "resume-worker": {
      const orders = {
        "quiet-worker": Verb.QUIET_WORKER,
        "stop-worker": Verb.STOP_WORKER,
        "resume-worker": Verb.RESUME_WORKER,
      };
      return told(
        given(orders[verb], (w) => encodeQuietWorkerRequest(w, { id: first })),
        (bytes) => fromBinary(QuietWorkerResponseSchema, bytes).status,
      );
    }
    case "worker-order":
      return engine.workerOrder("", first) || "none";
    case "closed":
      return engine.authSecret()?.hadKeys ? "yes" : "no";
    default:
      return undefined;
  }
}
