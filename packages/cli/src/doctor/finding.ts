// The result type of `corvo doctor`'s checks, and the disk space check that several of them share.

import { byteText } from "../text/format.js";

/** The result of one check of `corvo doctor`. */
export interface Finding {
  /** What was checked, in one word. */
  check: string;
  /**
   * A warning needs attention although everything still works. A failure means that something does not work, or soon
   * will not.
   */
  status: "ok" | "warn" | "fail";
  message: string;
  /** How to fix it. */
  advice?: string;
  /** The section of the runbook that has the details. */
  runbook?: string;
}

export const ok = (check: string, message: string): Finding => ({ check, status: "ok", message });
const problem =
  (status: "warn" | "fail") =>
  (check: string, message: string, advice: string, runbook?: string): Finding => ({
    check,
    status,
    message,
    advice,
    runbook,
  });
export const warn = problem("warn");
export const fail = problem("fail");

const mib = 1024 * 1024;
/** Below this, the server's reserve is soon used up, and it rejects new jobs. A very small disk has a smaller reserve. */
const freeBytesMin = 256 * mib;
/** Free space needs attention when it is below this, and below a fifth of the disk. */
const freeBytesLow = 2048 * mib;

export const diskAdvice = [
  "see what uses the disk with corvo status, then enlarge the disk, work off the backlog, or delete finished jobs (including dead ones) with corvo job purge; Corvo rejects new jobs when the disk is full",
  "docs/operations/troubleshooting.md#the-disk-is-filling-up",
] as const;

/** Judges the free space of a disk. `where` completes the sentence, like `on node-1`. */
export function freeSpace(check: string, where: string, space: { freeBytes: number; totalBytes: number }): Finding {
  const words = `${byteText(space.freeBytes)} of ${byteText(space.totalBytes)} are free ${where}`;
  if (space.freeBytes < Math.min(freeBytesMin, space.totalBytes / 5)) return fail(check, words, ...diskAdvice);
  return space.freeBytes < Math.min(freeBytesLow, space.totalBytes / 5)
    ? warn(check, words, ...diskAdvice)
    : ok(check, words);
}
