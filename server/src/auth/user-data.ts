// Keeps users' data, such as payloads and results, from callers who lack the permission `data:read`. The protos mark
// the fields that have such data. A request that sets one is rejected, and a response loses them. This happens between
// the handlers and the transport, so it applies to every method in every protocol.

import { type DescField, type DescMessage, fromBinary, toBinary } from "@bufbuild/protobuf";
import { type ReflectMessage, reflect } from "@bufbuild/protobuf/reflect";
import {
  type Access,
  type Call,
  type Handler,
  isUserData,
  type RpcError,
  rejected,
  restExtensions,
  restField,
  warningHeader,
} from "@corvo/transport";
import { decode } from "../util/messages.js";
import { dataAccess, type HttpAccess } from "./http-access.js";
import { principalOf } from "./principal.js";

interface Denials {
  /** Logs that the caller lacks a permission, and returns the error to send. */
  denyPart(call: Call, access: HttpAccess): RpcError;
}

export function lacksData(call: Call): boolean {
  return principalOf(call)?.identity.readsData === false;
}

/** Throws unless the caller has `data:read`. `field` is the part of the request that needs it. */
export function requireData(guard: Denials, call: Call, field: string): void {
  if (!lacksData(call)) return;
  const error = guard.denyPart(call, dataAccess);
  throw error.reason === "FORBIDDEN" ? rejected("FORBIDDEN", error.message, { field }) : error;
}

/** Wraps the handler of a method whose messages can have users' data. Throws if that data could not be removed. */
export function guardUserData({ method, needsData }: Access, handler: Handler, guard: Denials): Handler {
  const { input, output } = method;
  if (needsData || !(canHaveData(input) || canHaveData(output))) return handler;
  if (handler.kind !== "unary") throw new Error(`${method.name} streams users' data, so it must have needs_data.`);

  const shown = (call: Call, bytes: Uint8Array): Uint8Array => {
    if (!lacksData(call)) return bytes;
    const response = fromBinary(output, bytes, { readUnknownFields: false });
    const removed = removeData(reflect(output, response), call.protocol === "rest");
    if (removed.length > 0)
      call.addHeader(warningHeader, "job data is hidden, because you lack the permission data:read");
    return toBinary(output, response);
  };
  return {
    kind: "unary",
    handle(call, request) {
      const [field] = lacksData(call) ? removeData(reflect(input, decode(input, request))) : [];
      if (field !== undefined) requireData(guard, call, field);
      // The permission is checked again, because a caller can lose it while the handler waits.
      const response = handler.handle(call, request);
      return response instanceof Promise ? response.then((bytes) => shown(call, bytes)) : shown(call, response);
    },
  };
}

/** Clears the users' data in a message at any depth, and returns the REST paths of the fields that had some. */
function removeData(message: ReflectMessage, isForRest = false): string[] {
  const removed = new Set<string>();
  for (const field of fieldsWithData(message.desc)) {
    if (!message.isSet(field)) continue;
    const { name, rules } = restField(field, restExtensions);
    if (isUserData(field, restExtensions)) {
      message.clear(field);
      // REST would write `{}`, which looks like an empty payload.
      if (isForRest && rules.jsonText && rules.always) message.set(field, "null");
      removed.add(name);
      continue;
    }
    for (const inner of messagesIn(message, field))
      for (const path of removeData(inner, isForRest)) removed.add(`${name}.${path}`);
  }
  if ("hiddenFields" in message.message) message.message.hiddenFields = [...removed];
  return [...removed];
}

function messagesIn(message: ReflectMessage, field: DescField): ReflectMessage[] {
  if (field.fieldKind === "message") return [message.get(field)];
  return [...(message.get(field) as { values(): Iterable<ReflectMessage> }).values()];
}

const knownFields = new Map<DescMessage, DescField[]>();

/** Returns the fields of a message that have users' data, or lead to a message that can. */
function fieldsWithData(message: DescMessage): DescField[] {
  return knownFields.getOrInsertComputed(message, () => message.fields.filter((field) => leadsToData(field, [])));
}

function leadsToData(field: DescField, around: readonly DescMessage[]): boolean {
  if (isUserData(field, restExtensions)) return true;
  const inner = field.message;
  if (inner === undefined || around.includes(inner)) return false;
  return inner.fields.some((one) => leadsToData(one, [...around, inner]));
}

const canHaveData = (message: DescMessage): boolean => fieldsWithData(message).length > 0;
