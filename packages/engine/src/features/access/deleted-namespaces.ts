// A deleted namespace keeps its data, and gets a mark. The mark blocks its credentials, keeps its name from another tenant,
// and stops whatever the namespace would do by itself until it is restored. Shard 0 has the marks, and the other shards
// get copies of them as shared settings.

import type { ServerSetting } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { always, type SharedSetting } from "../../core/hooks.js";
import type { State } from "../../core/state.js";
import { noNamespace, wholeServer } from "../../core/tables/entities.js";
import { isOther } from "../../core/tenant.js";
import { sharedSettingChanged } from "../shards/index.js";
import { settings } from "./settings.js";

const markPrefix = "deleted ";

/** At engine level 1, a mark stayed in shard 0 and stopped nothing in the engine. */
const marksStop = (s: State): boolean => s.level >= 2;

function marks(s: State) {
  return [...settings.rows(s)].filter(({ key }) => key.startsWith(markPrefix));
}

export function deletedNamespaces(s: State): string[] {
  return marks(s).map(({ key }) => key.slice(markPrefix.length));
}

/** Reports whether the schedules and webhooks of the namespace with this name must rest, because it was deleted. */
export function isNamespaceStopped(s: State, name: string): boolean {
  return isOther(name) && marksStop(s) && settings.find(s, noNamespace, markPrefix + name) !== undefined;
}

export function markDeleted(s: State, name: string): void {
  settings.add(s, noNamespace, markPrefix + name);
  announce(s, name);
}

export function unmarkDeleted(s: State, name: string): void {
  const mark = settings.find(s, noNamespace, markPrefix + name);
  if (mark === undefined) return;
  mark.remove();
  announce(s, name);
}

function announce(s: State, name: string): void {
  if (!marksStop(s)) return;
  sharedSettingChanged(s, wholeServer);
  s.hooks.namespaceMarkChanged.each(always, s, name);
}

/** Has the marks copied to the other shards, which lack them after a split or a rise of the engine level. */
export function shareMarks(s: State): void {
  if (marksStop(s) && marks(s).length > 0) sharedSettingChanged(s, wholeServer);
}

export function listSharedMarks(s: State, shared: SharedSetting[]): void {
  for (const row of marksStop(s) ? marks(s) : []) {
    const name = row.key.slice(markPrefix.length);
    // The key alone identifies a mark.
    shared.push({ kind: settings.kind, row, originalSerial: 0, remove: () => unmarkDeleted(s, name) });
  }
}

export function addSharedMark(s: State, { kind, id }: ServerSetting): void {
  if (marksStop(s) && kind === settings.kind && id.startsWith(markPrefix)) markDeleted(s, id.slice(markPrefix.length));
}
