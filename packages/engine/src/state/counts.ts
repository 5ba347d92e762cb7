import { EntityKind, noNamespace } from "../tables/entities.js";
import type { State } from "./state.js";

const encoder = new TextEncoder();
const none = new Uint8Array(0);

/** A number that is stored in the setting with this name. */
export function countOf(s: State, name: string): number {
  const key = encoder.encode(name);
  const row = s.entities.find(EntityKind.setting, noNamespace, key, 0, key.length);
  return row === -1 ? 0 : s.entities.num(row, 0);
}

export function addToCount(s: State, name: string, by: number): void {
  const { entities: e } = s;
  const key = encoder.encode(name);
  let row = e.find(EntityKind.setting, noNamespace, key, 0, key.length);
  if (row === -1) row = e.add(EntityKind.setting, noNamespace, key, 0, key.length, none, 0, 0);
  e.setNum(row, 0, e.num(row, 0) + by);
}
