import type { PolicyRule } from "../agent/policies.js";

/**
 * What follows from large records, so that the items of a request need not each read them. Not part of the state. It is
 * emptied before and after each entry, so all replicas have the same, whatever dry runs they have served.
 */
export class EntryMemo {
  /** Whether all steps of a chain are in a queue scope, by the text of the scope and the serial of the chain. */
  readonly chainsInScope = new Map<string, Map<number, boolean>>();
  /** Enabled approval policies that apply to a namespace, newest first, by its number. Cleared when one changes. */
  readonly policies = new Map<number, PolicyRule[]>();

  clear(): void {
    if (this.chainsInScope.size > 0) this.chainsInScope.clear();
    if (this.policies.size > 0) this.policies.clear();
  }
}
