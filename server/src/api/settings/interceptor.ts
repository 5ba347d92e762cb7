// The interceptor for methods that change settings. The leader runs the changes of one setting one at a time, and
// reads the setting before and after each. So it can reject a change that is based on an outdated version, and tell the
// audit log the old and new values. The engine takes no part in this.

import { create, type DescMethod, type Message, toBinary } from "@bufbuild/protobuf";
import type { Interceptor, UnaryRequest } from "@connectrpc/connect";
import { SettingConflictSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { findVerb, quoted } from "@corvo/protocol";
import { type Call, RpcError, rejected } from "@corvo/transport";
import type { ChangedSetting } from "../../auth/audit-log.js";
import { frozen, principalOf } from "../../auth/principal.js";
import { changedSettings, checkAccessUnchanged } from "../../rpc/changes.js";
import { callerOf, readsOf } from "../../rpc/context.js";
import type { RpcDeps } from "../../rpc/deps.js";
import { belongsToServer } from "../../shards/methods.js";
import { callIn } from "../../util/call-context.js";
import { turnsByKey } from "../../util/in-turn.js";
import type { ServiceDeps } from "../services/deps.js";
import { actualText, shownText, type Values, valuesOf, versionOf } from "../services/setting-values.js";
import { assertNamesNoPattern } from "./queue-names.js";
import { type Reader, type Setting, targets } from "./targets.js";

/** The `expected_version` of a setting that must not exist yet. */
const noVersion = "none";

export function settingChanges(deps: ServiceDeps, ofServer: RpcDeps): Interceptor {
  const inTurn = turnsByKey();

  return (next) => (request) => {
    const read = targets.get(request.method);
    if (read === undefined || request.stream) return next(request);
    const call = callIn(request.contextValues);
    const who = principalOf(call);
    if (who === undefined) return next(request);
    const reader: Reader = { deps, ofServer, call, who: frozen(who), reads: readsOf(deps, call) };
    // The engine never gets the version, so this also works while older nodes are still in the cluster.
    const expected = takeExpectedVersion(request);

    const change = async () => {
      checkAccessUnchanged(deps, call);
      const owner = belongsToServer(request.method) ? ofServer : deps;
      if (isRetry(owner, call, request.method, request.message)) return next(request);
      const before = read(reader, request.message) ?? [];
      try {
        assertNamesNoPattern(reader.reads, request.method, request.message);
        if (expected !== "") assertVersion(before[0], expected);
      } catch (refusal) {
        // A request that is invalid in itself gets that error instead, which a dry run finds.
        Object.assign(request.message, { validateOnly: true });
        await next(request);
        throw refusal;
      }
      // The change can have given the caller's namespace its number, so the engine is asked for the tenant again.
      const readAfter = (response?: Message) =>
        read({ ...reader, reads: readsOf(deps, call) }, request.message, response);
      const response = await next(request).catch((thrown) => {
        if (thrown instanceof RpcError && thrown.reason === "OUTCOME_UNKNOWN")
          changedSettings.getOrInsert(call, possibleDifferences(before, readAfter() ?? before));
        throw thrown;
      });
      changedSettings.getOrInsert(call, differences(before, readAfter(response.message as Message) ?? []));
      return response;
    };

    const settings = read(reader, request.message);
    if (settings === undefined) return next(request);
    return settings.length === 0 ? change() : inTurn(keyOf(settings[0]), change);
  };
}

function takeExpectedVersion({ message }: UnaryRequest): string {
  if (!("expectedVersion" in message)) return "";
  const expected = String(message.expectedVersion);
  message.expectedVersion = "";
  return expected;
}

/** A request that was executed before gets its first response again, although it has outdated its own version. */
function isRetry({ replica }: RpcDeps, call: Call, method: DescMethod, request: Message): boolean {
  const verb = findVerb(method);
  if (verb === undefined || !(request as { requestId?: string }).requestId) return false;
  return replica.engine.remembers(verb, callerOf(call).namespace, toBinary(method.input, request));
}

function assertVersion(setting: Setting | undefined, expected: string): void {
  const current = setting?.message === undefined ? noVersion : versionOf(setting.message);
  if (current === expected) return;
  const kind = setting?.kind ?? "setting";
  const field = { field: "expected_version" };
  if (expected === noVersion)
    throw rejected(
      "ALREADY_EXISTS",
      `The ${kind} ${quoted(setting?.subject ?? "")} already exists. Edit it instead.`,
      field,
    );
  if (setting?.message === undefined)
    throw rejected("SETTING_CHANGED", `Not saved: this ${kind} was deleted while you were editing.`, field);
  const message = `Not saved: this ${kind} was changed while you were editing. It now has ${listed(valuesOf(setting.message))}.`;
  const value = toBinary(SettingConflictSchema, create(SettingConflictSchema, { version: current }));
  throw rejected("SETTING_CHANGED", message, { ...field, details: [{ type: SettingConflictSchema.typeName, value }] });
}

/** Lists a setting's values as the audit log shows them, and therefore without secrets. */
function listed(values: Values): string {
  const given = Object.entries(values).filter(([, value]) => shownText(value) !== "");
  return given.map(([name, value]) => `${name}: ${shownText(value)}`).join("; ") || "no values of its own";
}

/** Identifies a setting, whether or not its name was written with its namespace. */
function keyOf({ kind, namespace, subject, part }: Setting): string {
  const prefix = `${namespace}::`;
  return JSON.stringify([kind, namespace, subject.startsWith(prefix) ? subject.slice(prefix.length) : subject, part]);
}

function allValues(setting: Setting | undefined): Values {
  return { ...(setting?.message && valuesOf(setting.message)), ...setting?.values };
}

/**
 * Returns the changes in each namespace. There is only one, except that a key which moves is removed from one namespace
 * and added to another.
 */
function differences(before: readonly Setting[], after: readonly Setting[]): ChangedSetting[] {
  const [old, current] = [before, after].map((settings) => new Map(settings.map((one) => [keyOf(one), one])));
  const byNamespace = new Map<string, ChangedSetting>();
  for (const [key, { namespace, subject, subjectName, part }] of new Map([...old, ...current])) {
    const [from, to] = [allValues(old.get(key)), allValues(current.get(key))];
    const changes = Object.keys({ ...from, ...to })
      .filter((field) => actualText(from[field]) !== actualText(to[field]))
      .map((field) => ({ field, part, before: shownText(from[field]), after: shownText(to[field]) }));
    byNamespace.getOrInsert(namespace, { namespace, subject, subjectName, changes: [] }).changes.push(...changes);
  }
  return [...byNamespace.values()];
}

/**
 * Returns the changes of a request whose outcome is unknown. If this node has not applied it, the next leader still may,
 * so the old values are recorded without new ones.
 */
function possibleDifferences(before: readonly Setting[], after: readonly Setting[]): ChangedSetting[] {
  const applied = differences(before, after);
  if (applied.some(({ changes }) => changes.length > 0)) return applied;
  const unknown = before.map((setting) => {
    const fields = Object.entries(allValues(setting)).filter(([, value]) => actualText(value) !== "");
    return { ...setting, values: Object.fromEntries(fields.map(([field]) => [field, "(unknown)"])) };
  });
  return differences(before, unknown);
}
