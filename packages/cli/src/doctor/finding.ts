// The result type of `corvo doctor`'s checks.

/** The result of one check of `corvo doctor`. */
export interface Finding {
  /** What was checked, in one word. */
  check: string;
  /**
   * A note is worth knowing. A warning needs attention although everything still works. A failure means that something
   * does not work, or soon will not.
   */
  status: "ok" | "note" | "warn" | "fail";
  message: string;
  /** How to fix it. */
  advice?: string;
  /** The section of the runbook that has the details. */
  runbook?: string;
  /** The kind of the server's condition, if the finding shows one. */
  condition?: string;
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
