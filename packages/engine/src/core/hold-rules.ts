// How a feature declares a kind of hold. `lifecycle/holds.ts` stores the holds of jobs, and `lifecycle/decisions.ts`
// applies what people decide about them. Both follow these rules.

import type { Hold, HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import type { Refusal } from "@corvo/protocol";
import type { ExplainSubject, Reason } from "./reasons.js";
import type { State } from "./state.js";

export type Decision = "approved" | "rejected" | "revised";

export interface HoldRules {
  readonly kind: HoldKind;
  /** Whether only an approval or a revision ends the hold. If the job finishes first, a retry brings the hold back. */
  readonly needsDecision?: boolean;
  /** The decisions that must name the hold by its ID. */
  readonly needsIdFor?: readonly Decision[];
  /** Whether the job can be cancelled despite this hold. Otherwise it has to be rejected or deleted. */
  readonly allowsCancel?: boolean;
  /** Reports whether the cause of a hold that ends by itself is still there. A retry then brings the hold back. */
  stillApplies?(s: State, row: number, hold: Hold): boolean;
  /** Returns why the hold cannot be approved or revised yet. */
  admitRelease?(s: State, row: number, hold: Hold, decision: Decision): Refusal | undefined;
  /** The job has got the hold. */
  added?(s: State, row: number, hold: Hold): void;
  /** The hold has been removed, and the job's state is still `held`. This does not run when a job finishes. */
  ended?(s: State, row: number, hold: Hold, decision: Decision | undefined): void;
  /** Finds a question by its ID. A question can be open without holding its job. */
  find?(s: State, row: number, id: string): Hold | undefined;
  /** Takes over the approval or rejection of a question, after either of which the job continues. */
  answer?(s: State, row: number, hold: Hold, approved: boolean, note: Uint8Array): Refusal | undefined;
  /** Explains the hold in place of the general sentence. It returns undefined if the feature explains it elsewhere. */
  explain?(subject: ExplainSubject, hold: Hold): Reason | undefined;
}
