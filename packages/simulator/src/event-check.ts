// Checks the engine's events and webhook deliveries against the model.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeWebhookDeliveredCommand } from "@corvo/gen/corvo/internal/v1/webhook_fast.js";
import { encodeRedeliverWebhookRequest, encodeSetWebhookRequest } from "@corvo/gen/corvo/v1/webhook_fast.js";
import { Verb } from "@corvo/protocol";
import type { Job } from "./model/state.js";
import type { Rng } from "./random.js";
import type { SeenEvent, Subject } from "./subject.js";

/**
 * The states in which a job can be after each type of event. Undefined means that the event does not change the state.
 */
const after: Readonly<Record<string, readonly string[] | "gone" | undefined>> = {
  enqueued: ["pending", "scheduled"],
  started: ["active"],
  completed: ["completed"],
  failed: ["failed"], // This event is always followed by `retrying` or `dead`.
  retrying: ["retrying"],
  dead: ["dead"],
  retried: ["pending"],
  requeued: ["pending"],
  cancelled: ["cancelled"],
  held: ["held"],
  approved: ["pending", "scheduled", "retrying"],
  rejected: ["rejected"], // This event is followed by `dead`.
  promoted: ["pending"],
  released: ["pending", "scheduled"],
  continued: ["pending"],
  revised: ["pending", "scheduled", "retrying"],
  expired: ["expired"], // This event is followed by `dead`.
  deleted: "gone",
};

interface JobEvents {
  states: readonly string[] | "gone";
  queue: string;
  /** Whether events leave open if a clear took the job: it kept some jobs, or an approved job may be retrying. */
  mayBeCleared?: boolean;
}

/**
 * The events alone must determine the state of every job, have no gaps and follow the order of the log. A webhook for
 * all events must get exactly these events in the same order. Failed deliveries must be kept, and be sent again on
 * request.
 */
export class EventCheck {
  #seq = 0;
  #index = 0;
  #atMs = 0;
  readonly #jobs = new Map<string, JobEvents>();
  #hook = false;
  /** The expected deliveries, in the order of their creation. */
  #line: { seq: number; dead: boolean }[] = [];

  /** Checks all new events. `putBack` is the index of an entry in which the clock was set back. */
  check(subject: Subject, job: (id: string) => Pick<Job, "state" | "queue" | "flow"> | undefined, putBack = 0): void {
    for (const event of subject.events(this.#seq)) {
      if (event.index >= putBack && this.#index < putBack) this.#atMs = 0;
      this.#take(event);
    }
    if (this.#index < putBack) this.#atMs = 0;
    for (const [id, known] of this.#jobs) {
      const now = job(id);
      if (known.mayBeCleared && now === undefined) known.states = "gone";
      known.mayBeCleared = false;
      const { states, queue } = known;
      if (states === "gone") assert(now === undefined, `events say that ${id} is gone, it is ${now?.state}`);
      // Retention removes finished jobs without an event.
      else if (now === undefined)
        assert(
          states.some((state) => ["completed", "dead", "cancelled"].includes(state)),
          `events say that ${id} is ${states}, it is gone`,
        );
      else
        assert(
          (states.includes(now.state) || (isPostponed(now) && states.includes("pending"))) && now.queue === queue,
          `events say that ${id} is ${states} in ${queue}, it is ${now.state} in ${now.queue}`,
        );
    }
    if (!this.#hook) return;
    const { pending, dead } = subject.deliveries();
    const wanted = (which: boolean): string =>
      this.#line
        .filter((one) => one.dead === which)
        .map((one) => one.seq)
        .join();
    assert(pending.join() === wanted(false), `to be delivered are ${pending}, should be ${wanted(false)}`);
    assert(dead.join() === wanted(true), `dead letters are ${dead}, should be ${wanted(true)}`);
  }

  #take({ seq, index, atMs, type, jobId, queue, data }: SeenEvent): void {
    assert(seq === this.#seq + 1, `after event ${this.#seq} comes ${seq}`);
    assert(index >= this.#index && atMs >= this.#atMs, `event ${seq} is older than the one before it`);
    this.#seq = seq;
    this.#index = index;
    this.#atMs = atMs;
    if (this.#hook) this.#line.push({ seq, dead: false });
    const known = this.#jobs.get(jobId);
    const states = type === "changed" ? [JSON.parse(data).state as string] : after[type];
    if (states !== undefined) this.#jobs.set(jobId, { states, queue });
    else if (type === "moved" && known) known.queue = queue;
    for (const [id, one] of this.#jobs) {
      const waits = one.states !== "gone" && (one.states.includes("pending") || one.states.includes("scheduled"));
      if (one.queue !== queue || !(type === "queue_deleted" || (type === "queue_cleared" && waits))) continue;
      if (data.includes('"kept"') || one.states.includes("retrying")) one.mayBeCleared = true;
      else this.#jobs.set(id, { states: "gone", queue });
    }
  }

  /** Returns a random command about webhooks, for an entry of its own. */
  step(subject: Subject, rng: Rng): { verb: Verb; body: Uint8Array } {
    const w = new Writer();
    if (!this.#hook) {
      this.#hook = true;
      encodeSetWebhookRequest(w, { id: "all", url: "https://example.com", enabled: true, allNamespaces: true });
      return { verb: Verb.SET_WEBHOOK, body: w.copy() };
    }
    const dead = this.#line.filter((one) => one.dead);
    if (dead.length > 0 && rng.oneIn(3)) {
      this.#line = [...this.#line.filter((one) => !one.dead), ...dead.map(({ seq }) => ({ seq, dead: false }))];
      encodeRedeliverWebhookRequest(w, { id: "all" });
      return { verb: Verb.REDELIVER_WEBHOOK, body: w.copy() };
    }
    const serials = subject.deliverySerials();
    const outcomes: { delivery: number; attempts: number; error: string; dead: boolean }[] = [];
    for (const [i, one] of this.#line.filter((each) => !each.dead).entries()) {
      const outcome = rng.pick(["later", "delivered", "delivered", "failed", "dead"]);
      if (outcome === "later") continue;
      outcomes.push({
        delivery: serials[i],
        attempts: 1,
        error: outcome === "delivered" ? "" : "http 500",
        dead: outcome === "dead",
      });
      if (outcome === "delivered") this.#line.splice(this.#line.indexOf(one), 1);
      one.dead = outcome === "dead";
    }
    // Adds a duplicate and an unknown delivery, which must both be ignored.
    if (outcomes.length > 0) outcomes.push(outcomes[0], { delivery: 999_999, attempts: 1, error: "", dead: false });
    encodeWebhookDeliveredCommand(w, { outcomes });
    return { verb: Verb.WEBHOOK_DELIVERED, body: w.copy() };
  }
}

/** A merge has no event, although the mode `replace` can postpone a pending job. */
function isPostponed({ state, flow }: Pick<Job, "state" | "flow">): boolean {
  return state === "scheduled" && flow?.sequence?.mode === "replace";
}

function assert(condition: boolean, what: string): void {
  if (!condition) throw new Error(what);
}
