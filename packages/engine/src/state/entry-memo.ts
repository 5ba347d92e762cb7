import type { PolicyIndex } from "../agent/policy-index.js";

export interface ComparedChain {
  isInScope: boolean;
  steps: number;
}

/** The chains that one command of a key with a queue scope has joined. */
export interface JoinedChains {
  /** Chains from this serial on were made by the command itself. */
  readonly ownSerial: number;
  readonly serials: Set<number>;
  /** Of all these together. */
  steps: number;
}

/**
 * What follows from large records, so that the items of a request need not each read them. Not part of the state. It is
 * emptied before and after each entry, so all replicas have the same, whatever dry runs they have served.
 */
export class EntryMemo {
  /** Whether all steps of a chain are in a queue scope, by the text of the scope and the serial of the chain. */
  readonly chainsInScope = new Map<string, Map<number, ComparedChain>>();
  /** Undefined at the start of each command, so that its result does not depend on the others of its entry. */
  joinedChains: JoinedChains | undefined;
  /** Enabled approval policies that apply to a namespace, by its number. Cleared when one changes. */
  readonly policies = new Map<number, PolicyIndex>();
  /** Work of the current command for tags. See `tagWorkMax`. */
  tagWork = 0;
  /** Budgets for the tags of the jobs of the current command, by sequence. No command that reads them changes which exist. */
  tagBudgets: Map<number, number[]> | undefined;
  /** Held jobs that the current command has checked. See `budgetJobsMax`. */
  holdsWalked = 0;
  /** `Arena.addedBytes` at the start of the current command, and what it has archived. See `writtenBytesMax`. */
  addedBytesBefore = 0;
  archivedBytes = 0;
  /** Text of the jobs that the current command has leased. */
  leasedBytes = 0;
  /** If the current command has left items to another one: how many it has handled. Otherwise 0. See `restOf`. */
  stoppedAfter = 0;

  /** Not for each job of a bulk command: they count together. */
  beginWriting(addedBytes: number): void {
    this.addedBytesBefore = addedBytes;
    this.archivedBytes = this.leasedBytes = this.stoppedAfter = 0;
  }

  beginCommand(): void {
    this.joinedChains = undefined;
    this.tagWork = this.holdsWalked = 0;
    this.tagBudgets = undefined;
  }

  clear(): void {
    if (this.chainsInScope.size > 0) this.chainsInScope.clear();
    if (this.policies.size > 0) this.policies.clear();
  }
}
