// Checks from the engine's events that a tripped key grants at most one lease in each pause. The model only says which
// keys a job has.

import assert from "node:assert/strict";
import { guardedUses } from "./model/breakers.js";
import type { Entry } from "./model/command.js";
import type { State } from "./model/state.js";
import { namespaceOf } from "./model/workflows.js";
import type { Subject } from "./subject.js";

const forgottenAfterMs = 3_600_000;

export class ProbeCheck {
  #seq = 0;
  /** The current pause of each tripped key. */
  readonly #pauses = new Map<string, { fromMs: number; ms: number }>();

  check(subject: Subject, state: State, { commands, clockStepMs = 0 }: Entry): void {
    const events = subject.events(this.#seq);
    this.#seq = events.at(-1)?.seq ?? this.#seq;
    for (const [id, pause] of this.#pauses) {
      pause.fromMs += clockStepMs;
      if (state.nowMs - pause.fromMs >= forgottenAfterMs) this.#pauses.delete(id);
    }
    // An operator can end a pause, and the events do not show when in the entry that was.
    const steered = commands.flatMap((one) =>
      /^(put|delete|probe|reset)Limit/.test(one.verb) && "name" in one ? one.name : [],
    );
    for (const id of this.#pauses.keys()) if (steered.includes(JSON.parse(id)[1])) this.#pauses.delete(id);

    for (const { type, jobId, queue, data } of events) {
      const idOf = (limit: string, key: string): string => JSON.stringify([namespaceOf(queue), limit, key]);
      if (type.startsWith("breaker_")) {
        const { limit, key } = JSON.parse(data) as { limit: string; key: string };
        if (type === "breaker_recovered" || steered.includes(limit)) this.#pauses.delete(idOf(limit, key));
        else this.#pauses.set(idOf(limit, key), { fromMs: state.nowMs, ms: 5_000 });
      }
      const job = type === "started" ? state.jobs.get(jobId) : undefined;
      for (const { key } of job?.queue === queue ? guardedUses(state, job) : []) {
        const id = idOf(key.limit.settings.name, key.name);
        const pause = this.#pauses.get(id);
        if (pause === undefined) continue;
        assert(state.nowMs >= pause.fromMs + pause.ms, `breakers: ${jobId} was leased in a pause of ${id}`);
        this.#pauses.set(id, { fromMs: state.nowMs, ms: Math.min(2 * pause.ms, 60_000) });
      }
    }
  }
}
