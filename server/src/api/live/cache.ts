// Keeps what one dashboard has read for a moment, so that further dashboards cost the server little.

import type { Clock } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { principalOf } from "../../auth/principal.js";

/** Keeps one value for each group of callers who may see exactly the same data. */
export class AccessCache<Value> {
  private readonly entries = new Map<string, { value: Value; cancelExpiry(): void }>();

  constructor(
    private readonly clock: Clock,
    private readonly keptMs: number,
  ) {}

  /**
   * Returns the kept value if there is one and the caller allows it. Otherwise it reads a new value and keeps that.
   * `variant` tells apart the values that the same caller can ask for.
   */
  async get(call: Call, allowCached: boolean, read: () => Value | Promise<Value>, variant = ""): Promise<Value> {
    const key = `${accessKey(call)} ${variant}`;
    const kept = this.entries.get(key);
    if (allowCached && kept !== undefined) return kept.value;
    const value = await read();
    this.entries.get(key)?.cancelExpiry();
    const cancelExpiry = this.clock.after(this.keptMs, () => this.entries.delete(key), { unref: true });
    this.entries.set(key, { value, cancelExpiry });
    return value;
  }
}

/** Contains everything from which a caller's access follows, so it need not know which permissions a topic checks. */
function accessKey(call: Call): string {
  const who = principalOf(call);
  if (who === undefined) return "";
  const { namespace, queueScope, role, roles, grants } = who.identity;
  return JSON.stringify([who.namespace, namespace, queueScope, role, roles, grants.map(({ text }) => text)]);
}
