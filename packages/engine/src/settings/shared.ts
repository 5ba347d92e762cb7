import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  encodeSharedSettingsCommand,
  type SharedSettingInit,
  SharedSettingReader,
  SharedSettingsCommandReader,
} from "@corvo/gen/corvo/internal/v1/log_fast.js";
import type { Command } from "../state/command.js";
import { addToCount, countOf } from "../state/counts.js";
import { findOwnEntity } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { numberedNamespace, ownerName, tenantOf, unknownNamespace } from "../state/tenant.js";
import { EntityKind } from "../tables/entities.js";
import { wholeServer } from "../tables/entity-counts.js";
import { isOfThisShard } from "../webhook/callbacks.js";
import { removeWebhook } from "../webhook/delete.js";

/**
 * Settings that the engine of every shard needs when it applies commands. The first shard has the originals; the others
 * get all of them after each change. What a shard counts for them stays its own.
 */
const kinds = [EntityKind.policy, EntityKind.webhook] as const;
/** Their first number is their creation time. */
const createdFirst: ReadonlySet<number> = new Set([EntityKind.policy]);

const reader = new SharedSettingsCommandReader();
const one = new SharedSettingReader();

/** A SharedSettingsCommand with all of them. */
export function sharedSettings(s: State): Uint8Array {
  const { entities } = s;
  const settings: SharedSettingInit[] = [];
  for (const kind of kinds)
    for (let row = entities.first(kind); row !== -1; row = entities.following(row))
      settings.push({
        kind,
        serial: entities.serial(row),
        namespace: ownerName(s, entities.namespace(row)),
        name: entities.keyOf(row),
        content: entities.textOf(row),
        flag: entities.flag(row),
        createdMs: createdFirst.has(kind) ? entities.num(row, 0) : 0,
      });
  const w = new Writer(1024);
  encodeSharedSettingsCommand(w, { settings, version: s.logTimeMs + s.putBackMs });
  return w.copy();
}

/** A number of the state. */
const copiedVersion = "version of settings";

/**
 * Replaces the copies in this shard, unless they are newer. While the leader of the first shard changes, the settings of the
 * old one can arrive last.
 */
export function copySharedSettings(s: State, c: Command): void {
  const r = reader.read(c.buf, c.start, c.end);
  const newer = r.version === 0 ? 0 : r.version - countOf(s, copiedVersion);
  if (newer < 0) return;
  if (newer > 0) addToCount(s, copiedVersion, newer);
  const there = new Set<number>();
  for (let i = 0; i < r.settingsCount; i++) {
    one.read(r.buf, r.settingsStart[i], r.settingsEnd[i]);
    there.add(one.serial);
    copy(s);
  }
  for (const kind of kinds)
    for (let row = s.entities.first(kind); row !== -1; ) {
      const next = s.entities.following(row);
      if (!there.has(s.entities.serial(row))) {
        if (kind !== EntityKind.webhook) s.entities.remove(row);
        else if (!isOfThisShard(s, row)) removeWebhook(s, row);
      }
      row = next;
    }
  s.outbox.refresh();
  s.memo.policies.clear();
}

/** The webhook with the ID that was read last, if this shard has made it for its callbacks. It takes the place of a copy. */
function ownWebhook(s: State, owner: number): number {
  const row = findOwnEntity(s, tenantOf(owner), EntityKind.webhook, one.buf, one.nameStart, one.nameEnd);
  return row !== -1 && isOfThisShard(s, row) ? row : -1;
}

/** The setting that was read last. */
function copy(s: State): void {
  const { entities } = s;
  const { buf, kind, serial, flag, createdMs, nameStart, nameEnd, contentStart, contentEnd } = one;
  let row = entities.bySerial(kind, serial);
  if (row !== -1) entities.setText(row, buf, contentStart, contentEnd);
  else {
    const { namespaceStart, namespaceEnd } = one;
    const isOfServer = namespaceStart === namespaceEnd;
    const owner = isOfServer ? wholeServer : numberedNamespace(s, buf, namespaceStart, namespaceEnd);
    if (owner === unknownNamespace) return; // this shard has no number left, and so no jobs of that namespace
    row = kind === EntityKind.webhook && !isOfServer ? ownWebhook(s, owner) : -1;
    if (row !== -1) entities.setText(row, buf, contentStart, contentEnd);
    else row = entities.add(kind, owner, buf, nameStart, nameEnd, buf, contentStart, contentEnd, serial);
    if (createdMs !== 0) entities.setNum(row, 0, createdMs);
  }
  entities.setFlag(row, flag);
}
