import type { LiveTopic } from "@corvo/gen/corvo/v1/live_pb.js";

/** What the pages of a browser want to see. */
export interface Wanted {
  topics: readonly LiveTopic[];
  /** True: all events as well. */
  events: boolean;
}

/** One stream serves all pages, so it has what any of them wants. */
export function union(all: Iterable<Wanted>): Wanted {
  const topics = new Set<LiveTopic>();
  let events = false;
  for (const wanted of all) {
    for (const topic of wanted.topics) topics.add(topic);
    events ||= wanted.events;
  }
  return { topics: [...topics].sort((a, b) => a - b), events };
}

/** True: `b` has nothing that `a` lacks. */
export function covers(a: Wanted, b: Wanted): boolean {
  return b.topics.every((topic) => a.topics.includes(topic)) && (a.events || !b.events);
}
