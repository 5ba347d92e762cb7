// The action menu of `corvo top`, which pauses or resumes a queue, or retries its dead jobs.

import type { Session } from "../core/session.js";
import { plural } from "../text/format.js";
import type { QueueRow } from "./data.js";

/** An action on a queue in `corvo top`. */
export interface Action {
  name: "pause" | "resume" | "retry";
  /** Text in the menu. */
  label: string;
  /** The number of affected jobs. In a production context, the user must type it to confirm. */
  count: number;
}

/** The menu of the key `x`. Line 0 cancels and is selected first. */
export interface Menu {
  queue: string;
  acts: readonly Action[];
  /** The selected line. Line 0 is "cancel", and line n is the action at index n - 1. */
  at: number;
  /** The digits typed so far to confirm in a production context, or undefined before the prompt appears. */
  typed: string | undefined;
}

export function menuOf(queue: QueueRow): Menu {
  const waiting = queue.pending + queue.scheduled + queue.retrying;
  const jobs = (n: number): string => plural(n, "job");
  const pauseOrResume: Action = queue.paused
    ? { name: "resume", label: `resume: ${jobs(waiting)} may run again`, count: waiting }
    : { name: "pause", label: `pause: ${jobs(waiting)} wait, running ones finish`, count: waiting };
  const retry: Action[] =
    queue.dead > 0
      ? [{ name: "retry", label: `retry ${queue.dead} dead ${queue.dead === 1 ? "job" : "jobs"}`, count: queue.dead }]
      : [];
  return { queue: queue.name, acts: [pauseOrResume, ...retry], at: 0, typed: undefined };
}

/** Applies a key to the menu: returns another menu, an action to run, or nothing if it closes. */
export function menuPressed(menu: Menu, key: string, production: boolean): { menu?: Menu; act?: Action } {
  const act = menu.acts[menu.at - 1];
  if (key === "\u001b" || key === "q" || key === "x") return {};
  if (menu.typed !== undefined && act !== undefined) {
    if (key === "\r" || key === "\n") return menu.typed === String(act.count) ? { act } : {};
    if (key === "\u007f") return { menu: { ...menu, typed: menu.typed.slice(0, -1) } };
    return { menu: /^\d+$/.test(key) ? { ...menu, typed: menu.typed + key } : menu };
  }
  if (key === "j" || key === "\u001b[B") return { menu: { ...menu, at: Math.min(menu.acts.length, menu.at + 1) } };
  if (key === "k" || key === "\u001b[A") return { menu: { ...menu, at: Math.max(0, menu.at - 1) } };
  if (key !== "\r" && key !== "\n") return { menu };
  if (act === undefined) return {};
  return production ? { menu: { ...menu, typed: "" } } : { act };
}

export function menuLines(menu: Menu, context: string | undefined): string[] {
  const mark = (i: number): string => (i === menu.at ? ">" : " ");
  const lines = [
    "",
    ` ${menu.queue}`,
    ` ${mark(0)} cancel`,
    ...menu.acts.map(({ label }, i) => ` ${mark(i + 1)} ${label}`),
    "",
  ];
  const act = menu.acts[menu.at - 1];
  if (menu.typed === undefined || act === undefined) return [...lines, "j k: select   Enter: confirm   Esc: close"];
  return [...lines, ` production context ${context}: type ${act.count} and enter: ${menu.typed}`];
}

/** Runs an action and returns its result. Dead jobs are those that are dead now. */
export async function perform(session: Session, queue: string, { name }: Action): Promise<string> {
  if (session.context?.readOnly) return `context ${session.context.name} is read-only`;
  if (name !== "retry") {
    await session.client.call(`${name}Queue`, { name: queue });
    return `queue ${queue} ${name}d`;
  }
  const filter = { queue, state: ["dead"] };
  const plan = (await session.client.call("previewBulk", { action: "retry", filter })).body;
  if (plan.count === 0) return `queue ${queue} has no dead jobs left`;
  const request = { action: "retry", token: plan.token, expected_count: plan.count };
  const done = (await session.client.call("bulk", request, { serverWaitMs: 60_000 })).body;
  return done.bulk_operation_id
    ? `retry of ${plural(plan.count, "job")} continues in the background: corvo operation watch ${done.bulk_operation_id}`
    : `${plural(done.affected ?? 0, "job")} of ${queue} retried`;
}
