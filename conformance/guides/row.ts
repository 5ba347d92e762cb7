import type { Reader } from "./reader.js";

/**
 * A line of a guide: a command, a request, a flag with its default, a metric, a log message, a state, or a statement.
 */
export interface GuideLine {
  /** Literally as in the guide, with placeholders. */
  text: string;
  /** What the guide says about it, in other words. */
  says: string;
  /** Does what the guide says, and throws if the result differs. */
  check: Check;
  /** Why Corvo deliberately differs from the guide. The check shows what it does instead. */
  ours?: string;
  /** What the check leaves out, for the status table. */
  note?: string;
}

export type Check = (reader: Reader, text: string) => Promise<unknown>;

export interface GuideSection {
  guide: "usage.md" | "first-release-plan.md" | "runbook.md" | "operating.md";
  title: string;
  lines: readonly GuideLine[];
}

export const line = (text: string, says: string, check: Check): GuideLine => ({ text, says, check });
export const ours = (ours: string, text: string, says: string, check: Check): GuideLine => ({
  text,
  says,
  check,
  ours,
});

/** Marks lines whose check does less than the guide describes, at least in an ordinary run. */
export const noted = (note: string, ...lines: GuideLine[]): GuideLine[] => lines.map((line) => ({ ...line, note }));
