// Groups job errors that have the same cause. Two errors belong to the same group if they have the same queue, step, kind
// and type, and the same words (see error-words.ts). The engine and the search index must agree on this.
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { errorWords } from "./error-words.js";

/** The version of the rule is part of a group's ID, so that an ID never comes to mean other jobs. */
const prefix = "v2:";

/** How much of a message an error group shows, and a filter compares. */
export const errorMessageCharsMax = 500;

/** What is known about a failed attempt. `step` and `errorType` may be empty. */
export interface ErrorFacts {
  readonly kind: FailureKind;
  readonly error: string;
  readonly step: string;
  readonly errorType: string;
}

/** Returns the ID of an error's group. `queue` is a full name. */
export function errorCause(queue: string, { kind, error, step, errorType }: ErrorFacts): string {
  // Failures of engine level 1 name their step only in their message, and belong with the later ones that do so too.
  const unnamedStep = error.includes(`"${step}"`) ? "" : errorWords(step);
  const facts = unnamedStep === "" && errorType === "" ? "" : `${unnamedStep}\n${errorType}\n`;
  return prefix + causeDigest(queue, kind, facts + errorWords(error));
}

/** Hashes what a group's errors share. All expired leases of a queue are one group, whatever their text. */
export function causeDigest(queue: string, kind: FailureKind, words: string): string {
  let low = 0x811c9dc5;
  let high = 0x9e3779b9;
  const add = (code: number): void => {
    low = Math.imul(low ^ code, 0x01000193) >>> 0;
    high = Math.imul(high ^ (code + 0x7f), 0x85ebca6b) >>> 0;
    high = (high ^ (high >>> 13)) >>> 0;
  };
  for (let i = 0; i < queue.length; i++) add(queue.charCodeAt(i));
  add(kind === FailureKind.HANDLER ? 0x1f : kind);
  if (kind !== FailureKind.LEASE_EXPIRED) for (let i = 0; i < words.length; i++) add(words.charCodeAt(i));
  return high.toString(16).padStart(8, "0") + low.toString(16).padStart(8, "0");
}

export function firstLine(text: string): string {
  const end = text.search(/[\r\n]/);
  return end < 0 ? text : text.slice(0, end);
}
