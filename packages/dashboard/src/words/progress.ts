// Reads the progress that a worker has reported.
import { exact } from "./numbers.js";
import { objectOf } from "./untrusted.js";

export interface Progress {
  /** From 0 to 100. It is undefined if the report does not say how much is done. */
  percent?: number;
  text: string;
}

/** Understands `{percent}` and `{current, total}`, each with an optional `message`. Any other report is shown as it is. */
export function progressOf(json: string): Progress {
  const { percent, current, total, message } = objectOf(json) ?? {};
  const isCount = typeof current === "number" && typeof total === "number" && total > 0;
  const reported = typeof percent === "number" ? percent : isCount ? (100 * current) / total : Number.NaN;
  if (!(reported >= 0 && reported <= 100)) return { text: json };
  // Rounding down keeps a job from showing 100% before it is done.
  const parts = [
    `${Math.floor(reported)}%`,
    isCount && `${exact(current)} of ${exact(total)}`,
    typeof message === "string" && message,
  ];
  return { percent: reported, text: parts.filter(Boolean).join(" · ") };
}
