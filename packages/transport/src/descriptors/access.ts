// Reads from the proto descriptors who may call each method (`corvo.options.v1.access`) and which fields contain names
// of queues, jobs and other things (`FieldRules.names`). The server's authorization and the generator of the access
// table both use this file, so the documentation matches the behaviour.

import type { DescExtension, DescField, DescMessage, DescMethod } from "@bufbuild/protobuf";
import { optionOf } from "./options.js";
import { type RestExtensions, type RestMethodRules, restBindings } from "./rest-rules.js";

export interface AccessExtensions extends RestExtensions {
  /** The extension `corvo.options.v1.access`. */
  access: DescExtension;
}

/** The values of the enum `corvo.options.v1.Caller`, which says who may call a method. */
export const Caller = { anybody: 1, known: 2, reader: 3, readerOrWorker: 4, worker: 5, operator: 6, admin: 7 } as const;
/** The values of the enum `corvo.options.v1.Scope`, which says what a method acts on. */
export const Scope = { none: 1, queue: 2, job: 3, namespace: 4, cluster: 5, wholeNamespace: 6 } as const;
/** The values of the enum `corvo.options.v1.Names`, which says what kind of name a field contains. */
export const Names = {
  nothing: 1,
  queue: 2,
  job: 3,
  entity: 4,
  json: 5,
  namespace: 6,
  chain: 7,
  parent: 8,
  host: 9,
} as const;

/** Built-in roles, in the order of the access table. */
export const builtInRoles = ["readonly", "worker", "app", "on-call", "operator", "admin"] as const;

const rolesOf: Record<number, readonly string[]> = {
  [Caller.anybody]: builtInRoles,
  [Caller.known]: builtInRoles,
  [Caller.reader]: ["readonly", "operator", "admin"],
  [Caller.readerOrWorker]: builtInRoles,
  [Caller.worker]: ["worker", "app", "operator", "admin"],
  [Caller.operator]: ["operator", "admin"],
  [Caller.admin]: ["admin"],
};

/** The access rule of one method. */
export interface Access {
  method: DescMethod;
  resource: string;
  action: string;
  /** A broader action that also allows the method. */
  broaderAction?: string;
  caller: number;
  scope: number;
  /** The request field that determines the call's cost for rate limits. Without one, a call costs 1. */
  cost: DescField | undefined;
  unlimited: boolean;
  /** Whether the audit log records calls of this method. */
  audited: boolean;
  /** Whether the caller also needs the permission `data:read`. */
  needsData: boolean;
  /** The built-in roles that may call the method. */
  roles: readonly string[];
  /** The rule for each part of a stream's messages, if they have parts. Any one of them allows opening the stream. */
  parts?: readonly Access[];
}

/** Returns the rule of a method. Throws if it is missing or invalid. */
export function accessOf(method: DescMethod, extensions: AccessExtensions): Access {
  const fail = (what: string): never => {
    throw new Error(`${method.parent.typeName}.${method.name}: ${what}`);
  };
  const access = optionOf<RawAccess>(method, extensions.access);
  if (access === undefined) {
    return fail(
      `has no access rule; write: option (corvo.options.v1.access) = {resource: "…", action: "read", caller: CALLER_READER, scope: SCOPE_JOB}; (see proto/corvo/options/v1/options.proto)`,
    );
  }
  const { resource, action, broaderAction, caller, scope, cost, unlimited, app } = access;
  if (resource === "") fail("access has no resource");
  if (!actions.has(action)) fail(`access.action "${action}" must be one of ${[...actions].join(", ")}`);
  if (caller === 0) fail("access.caller is required");
  if (scope === 0) fail("access.scope is required");
  if (method.methodKind === "unary" && (action === "read") !== (method.idempotency === noSideEffects))
    fail(
      `access.action "${action}" is wrong: methods with idempotency_level NO_SIDE_EFFECTS, and only those, have "read"`,
    );
  const first = restBindings(method, extensions)[0];
  const segment = first?.segments[2];
  if (first?.template.startsWith("/api/v1/") && segment !== resource)
    fail(`access.resource "${resource}" must be the third segment of ${first.template}, which custom roles use`);
  const names = namesIn(method.input, extensions);
  if (scope === Scope.queue && ![Names.queue, Names.json, Names.entity].some((kind) => names.has(kind)))
    fail("SCOPE_QUEUE, but no field of the request contains a queue (see Names)");
  if (scope === Scope.job && !names.has(Names.job) && !names.has(Names.parent))
    fail("SCOPE_JOB, but no field of the request contains a job (see Names)");
  const costField =
    cost === ""
      ? undefined
      : (method.input.fields.find((f) => f.name === cost) ?? fail(`access.cost: no field "${cost}"`));
  const roles = rolesOf[caller] ?? fail(`access.caller ${caller} is unknown`);
  const needsData = access.needsData ?? (caller === Caller.worker || caller === Caller.admin);
  const mayCall = (role: string): boolean =>
    role === "on-call" ? mayCall("operator") && !needsData : roles.includes(role) || (app && role === "app");
  return {
    method,
    resource,
    action,
    broaderAction: broaderAction || undefined,
    caller,
    scope,
    cost: costField,
    unlimited,
    audited: isAudited(access),
    needsData,
    roles: builtInRoles.filter(mayCall),
  };
}

function isAudited({ action, caller, daily }: RawAccess): boolean {
  return action !== "read" && caller !== Caller.worker && !daily;
}

const checkedMethods = new WeakMap<DescMethod, boolean>();

/**
 * Reports whether a method must not ignore an unknown field silently. That is so for all of Corvo's own methods, except
 * those that a newer node calls on an older one.
 */
export function checksUnknownFields(method: DescMethod, extensions: AccessExtensions): boolean {
  let isChecked = checkedMethods.get(method);
  if (isChecked === undefined) {
    const rules = optionOf<RestMethodRules>(method, extensions.method);
    checkedMethods.set(method, (isChecked = method.parent.typeName.startsWith("corvo.v1.") && !rules?.ignoresUnknown));
  }
  return isChecked;
}

/**
 * Reports whether a method rejects unknown fields at every depth of its request, even in JSON. Audited methods do, because a
 * misspelled restriction would make them change more than the caller intended. codeQ's API keeps its own rules.
 */
export function isStrictMethod(method: DescMethod, extensions: AccessExtensions): boolean {
  const rules = optionOf<RestMethodRules>(method, extensions.method);
  if (rules?.knownOnly) return true;
  const access = optionOf<RawAccess>(method, extensions.access);
  return access !== undefined && isAudited(access) && !rules?.ignoresUnknown && !rules?.plainErrors;
}

/** Returns what a field names, as a value of `Names`. Throws if the field has the option but is not a string. */
export function namesOf(field: DescField, extensions: Pick<AccessExtensions, "field">): number {
  const declared = optionOf<{ names: number }>(field, extensions.field)?.names ?? 0;
  const text =
    field.fieldKind === "map"
      ? field.mapKey === scalarString
      : field.fieldKind !== "message" && field.fieldKind !== "enum" && isText(field);
  if (declared !== 0) {
    if (!text) throw new Error(`${field.parent.typeName}.${field.name}: only strings can contain names`);
    return declared;
  }
  if (!text || field.fieldKind === "map") return Names.nothing;
  if (/^(.*_)?queues?$/.test(field.name)) return Names.queue;
  if (/^(.*_)?job_ids?$/.test(field.name)) return Names.job;
  return Names.nothing;
}

/** Reports whether only callers with the permission `data:read` may send and receive a field. */
export function isUserData(field: DescField, extensions: Pick<AccessExtensions, "field">): boolean {
  const rules = optionOf<Record<"userData" | "payload" | "resultOrCheckpoint", boolean>>(field, extensions.field);
  return rules !== undefined && (rules.userData || rules.payload || rules.resultOrCheckpoint);
}

/** Returns the kinds of names that a message's fields contain, including those of nested messages. */
export function namesIn(
  message: DescMessage,
  extensions: Pick<AccessExtensions, "field">,
  seen = new Set<DescMessage>(),
): Set<number> {
  const found = new Set<number>();
  if (seen.has(message)) return found;
  seen.add(message);
  for (const field of message.fields) {
    found.add(namesOf(field, extensions));
    const inner = field.message;
    if (inner !== undefined) for (const one of namesIn(inner, extensions, seen)) found.add(one);
  }
  return found;
}

function isText(field: DescField): boolean {
  return field.fieldKind === "list"
    ? field.listKind === "scalar" && field.scalar === scalarString
    : field.scalar === scalarString;
}

/** The valid actions. A custom role with `write` has all of them except `read`. */
const actions = new Set([
  "read",
  "write",
  "delete",
  "pause",
  "resume",
  "drain",
  "clear",
  "retry",
  "cancel",
  "approve",
  "reject",
  "hold",
  "move",
  "replay",
  "requeue",
  "priority",
  "change",
  "commit",
  "enqueue",
  "configure",
  "retain",
  "declare",
  "subscribe",
]);
const noSideEffects = 1;
const scalarString = 9;

interface RawAccess {
  resource: string;
  action: string;
  broaderAction: string;
  caller: number;
  scope: number;
  cost: string;
  unlimited: boolean;
  daily: boolean;
  app: boolean;
  needsData?: boolean;
}
