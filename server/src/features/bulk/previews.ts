// Remembers which jobs the preview of a bulk action matched, so that the action can later be applied to exactly those
// jobs.

import { randomBytes } from "node:crypto";
import type { Selection } from "@corvo/view";

/** How long a preview is kept. */
export const previewMs = 15 * 60_000;
/**
 * The maximum total number of jobs that the stored previews of bulk actions may list. Each job takes about 16 bytes.
 */
const jobsMax = 4_000_000;
const previewsMax = 100;

/** The jobs that matched when a bulk action was previewed. */
export interface Previewed extends Selection {
  /** The action for which the filter was checked. */
  action: string;
  /** The number of jobs that the action would have changed at that time. */
  eligible?: number;
  /**
   * The newest fencing token that had been issued when the preview was made. A job with a higher token has been fetched
   * since then.
   */
  lastFence: number;
  /** A description of the search filter that selected the jobs, for the audit log. */
  filter?: string;
  /** Whether the action skips the jobs that have changed since the preview, even if the request does not ask for that. */
  skipsChanged?: boolean;
}

interface Preview {
  selection: Previewed;
  untilMs: number;
  /**
   * Describes the access rights of the caller who created the preview, as returned by `whoSeesThis`. Only callers with
   * the same rights may use the preview.
   */
  owner: string;
}

/**
 * Stores the list of jobs that each preview of a bulk action matched, under a random token, until it expires. The lists
 * are only in this node's memory, so a restart removes them.
 */
export class Previews {
  private readonly held = new Map<string, Preview>();

  /**
   * Stores a preview and returns its token. If the stored previews then exceed their limits, the owner who uses the
   * most space loses their oldest preview. One owner therefore cannot push out the previews of other owners.
   */
  keep(selection: Previewed, owner: string, nowMs: number): string {
    for (const [token, one] of this.held) if (one.untilMs <= nowMs) this.held.delete(token);
    const token = `plan_${randomBytes(12).toString("hex")}`;
    this.held.set(token, { selection, untilMs: nowMs + previewMs, owner });
    this.trim(token, (one) => one.selection.seqs.length, jobsMax);
    this.trim(token, () => 1, previewsMax);
    return token;
  }

  private trim(newest: string, sizeOf: (one: Preview) => number, max: number): void {
    const sizes = new Map<string, number>();
    let size = 0;
    for (const [token, one] of this.held) {
      size += sizeOf(one);
      if (token !== newest) sizes.set(one.owner, (sizes.get(one.owner) ?? 0) + sizeOf(one));
    }
    while (size > max && this.held.size > 1) {
      const [most] = [...sizes].reduce((a, b) => (b[1] > a[1] ? b : a));
      const [token, one] = [...this.held].find(([other, { owner }]) => other !== newest && owner === most)!;
      size -= sizeOf(one);
      sizes.set(most, sizes.get(most)! - sizeOf(one));
      this.held.delete(token);
    }
  }

  /** Returns a preview, or undefined if it does not exist, has expired, or belongs to another owner. */
  find(token: string, owner: string, nowMs: number): Previewed | undefined {
    const one = this.held.get(token);
    return one === undefined || one.untilMs <= nowMs || one.owner !== owner ? undefined : one.selection;
  }
}
