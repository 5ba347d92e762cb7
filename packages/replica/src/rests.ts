import { joinedAnswers, type OutcomeSink } from "@corvo/engine";
import { type Refusal, refuse } from "@corvo/protocol";
import type { Batch, Command, Reply } from "./commands.js";

/**
 * Brings the answers of an entry to its callers. If a command has left items, its caller waits until `submit` has executed
 * them too. That takes further entries, so other requests are served in between.
 */
export function sinkOf(batch: Batch, submit: (rest: Command, reply: Reply) => void): OutcomeSink {
  const { replies, clients, mayGoOn } = batch;
  return {
    answer: (i, bytes, granted, rest) => {
      const reply = replies[i];
      if (rest === undefined || reply === undefined) return reply?.answer(bytes, granted);
      const parts = reply instanceof Parts ? reply : new Parts(rest.verb, reply);
      if (mayGoOn[i]?.() === false) return parts.refused({ message: "the access of the caller has changed" });
      parts.answers.push(bytes.slice());
      submit({ ...rest, client: clients[i], mayGoOn: mayGoOn[i] }, parts);
    },
    refused: (i, refusal) => replies[i]?.refused(refusal),
  };
}

/** Waits for the last part of a request. */
class Parts implements Reply {
  readonly answers: Uint8Array[] = [];

  constructor(
    private readonly verb: number,
    private readonly caller: Reply,
  ) {}

  answer(bytes: Uint8Array, granted: number): void {
    this.caller.answer(joinedAnswers(this.verb, [...this.answers, bytes]), granted);
  }

  /** Any other refusal would say that nothing was executed. */
  refused({ message }: Pick<Refusal, "message">): void {
    this.caller.refused(refuse("OUTCOME_UNKNOWN", `only a part of the request was executed: ${message}`));
  }
}
