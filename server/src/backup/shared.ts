// The limits that all backups, restores and imports of a server share.
import { Budget, type ClientNames } from "@corvo/transport";
import { OneAtATime } from "../util/one-at-a-time.js";

/**
 * The memory, in bytes, that one import may use to track its completed jobs, chains and sequences. It is enough for
 * an export of 64 MiB in which every job belongs to a sequence.
 */
export const planBytesMax = 80 * 1024 * 1024;

/** Holds the limits that apply to a server's backups, restores and imports, whichever protocol they use. */
export class AdminShared {
  readonly backup = new OneAtATime("BACKUP_RUNNING", "a backup");
  readonly restore = new OneAtATime("RESTORE_RUNNING", "a restore");
  /**
   * Limits the memory that all running imports together use for their plans. One API key can use a third of it.
   */
  readonly plans: Budget;

  constructor(namesOf: ClientNames) {
    this.plans = new Budget(3 * planBytesMax, namesOf);
  }
}
