// Every shard needs the server-wide webhooks and approval policies, and the names of deleted namespaces. Shard 0 has the
// originals and counts their changes. The leader of each other shard notices a new version, and logs a
// `SERVER_SETTINGS` command with all of them. Features take part through the hook `listSharedSettings`.

import { type ServerSettingsCommand, ServerSettingsCommandSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { limits, type Refusal, refuse, Verb } from "@corvo/protocol";
import { defineFeature, internalCommand, rawCommand } from "../../core/feature.js";
import { always, type SharedSetting } from "../../core/hooks.js";
import type { State } from "../../core/state.js";
import { defineTable } from "../../core/table.js";
import { encode, noBytes } from "../../core/tables/bytes.js";
import { noNamespace, wholeServer } from "../../core/tables/entities.js";

/** A single row. In shard 0 it counts changes, and in other shards it has the version of the copies. */
const versionTable = defineTable({ kind: 54, owner: "server", administrative: true, numbers: ["version"] });

export const shards = defineFeature({
  tables: [versionTable],
  commands: [
    // The engine has numbered the command's namespace before this runs, which also places it in a shard.
    rawCommand(Verb.PLACE_NAMESPACE, () => undefined),
    internalCommand(Verb.SERVER_SETTINGS, ServerSettingsCommandSchema, replaceCopies),
  ],
  queries: {
    /** Returns the body of a `SERVER_SETTINGS` command for another shard. */
    serverSettings: (s): Uint8Array =>
      encode(ServerSettingsCommandSchema, {
        version: BigInt(settingsVersion(s)),
        settings: sharedSettings(s).map(({ kind, row, originalSerial, enabled, createdMs = 0 }) => ({
          ...{ kind, id: row.key, enabled, content: row.bytes },
          serial: BigInt(originalSerial),
          createdMs: BigInt(createdMs),
        })),
      }),
  },
  properties: { serverSettingsVersion: settingsVersion },
});

export function settingsVersion(s: State): number {
  return versionTable.find(s, noNamespace, noBytes)?.version ?? 0;
}

export function setSettingsVersion(s: State, version: number): void {
  versionTable.findOrAdd(s, noNamespace, noBytes).version = version;
}

function sharedSettings(s: State): SharedSetting[] {
  const settings: SharedSetting[] = [];
  s.hooks.listSharedSettings.each(always, s, settings);
  return settings;
}

export function sharedSettingsBytes(s: State): number {
  return sharedSettings(s).reduce((sum, { row }) => sum + row.byteLength, 0);
}

function hasCopies({ placement }: State, owner: number): boolean {
  return owner === wholeServer && placement.shard === 0 && placement.shards > 1;
}

/** Call it when a webhook or policy of this owner is created, changed or deleted. */
export function sharedSettingChanged(s: State, owner: number): void {
  if (hasCopies(s, owner)) setSettingsVersion(s, settingsVersion(s) + 1);
}

/** Returns why a setting of this owner cannot grow by this much. One command must be able to copy them all. */
export function sharedSettingsRefusal(s: State, owner: number, growthBytes: number): Refusal | undefined {
  if (!hasCopies(s, owner) || growthBytes <= 0 || sharedSettingsBytes(s) + growthBytes <= limits.serverSettingsBytesMax)
    return undefined;
  const message = `On a sharded server, server-wide webhooks and approval policies are limited to ${limits.serverSettingsBytesMax / 2 ** 20} MiB in total. Delete some of them, or create this one in a namespace.`;
  return refuse("QUOTA_EXCEEDED", message);
}

/** Replaces the copies unless they are newer, because a new leader's replica of shard 0 may lag behind the last one's. */
function replaceCopies(s: State, { settings, version }: ServerSettingsCommand): Refusal | undefined {
  if (s.placement.shard === 0)
    return refuse(
      "UNSUPPORTED",
      "Server-wide settings cannot be copied to shard 0, because shard 0 stores the originals.",
    );
  if (version < settingsVersion(s)) return undefined;
  setSettingsVersion(s, Number(version));
  // The serial alone is not enough, because shard 0 can reuse one after a recovery has lost the end of its log.
  const obsolete = new Map(
    sharedSettings(s).map((copy) => [
      `${copy.kind} ${copy.originalSerial} ${copy.createdMs ?? 0} ${copy.row.key}`,
      copy,
    ]),
  );
  for (const setting of settings) {
    const identity = `${setting.kind} ${setting.serial} ${setting.createdMs} ${setting.id}`;
    obsolete.get(identity)?.update?.(setting);
    if (!obsolete.delete(identity)) s.hooks.addSharedSetting.each(always, s, setting);
  }
  for (const copy of obsolete.values()) copy.remove();
  return undefined;
}
