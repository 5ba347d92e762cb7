import { withQuery } from "../router/location.js";

/** Address of a search for jobs. `query`: conditions like `state:dead queue:emails.*`. */
export function jobsWhere(query: string): string {
  return withQuery("jobs", { q: query });
}
