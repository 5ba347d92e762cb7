// Builds the addresses of job searches, of a limit's keys and of a queue's settings.
import { at, withQuery } from "../router/location.js";

/** Returns the address of a job search. `query` has conditions like `state:dead queue:emails.*`. */
export function jobsWhere(query: string): string {
  return withQuery("jobs", { q: query });
}

/** Returns the address of a limit's page, narrowed to one key if the key is not empty. */
export function limitAt(name: string, key = ""): string {
  return withQuery(at("limits", name), { key });
}

export const queueSettings = (name: string): string => withQuery(at("queues", name), { tab: "settings" });
