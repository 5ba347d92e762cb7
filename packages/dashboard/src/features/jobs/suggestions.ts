// Suggests conditions while the user types a query.
import { skipToken } from "@connectrpc/connect-query";
import { SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { useEffect, useState } from "react";
import { useLive } from "../../live/use-live.js";
import { count } from "../../words/numbers.js";
import { countedField, setTerm } from "./query.js";

/** The server counts when the user has stopped typing for this time. */
const pauseMs = 200;

/** The most frequent values that complete a condition like `tag.tenant:ac`, among all jobs. */
export function useSuggestions(typed: string): { text: string; note: string }[] {
  const [settled, setSettled] = useState("");
  useEffect(() => {
    const timer = setTimeout(() => setSettled(typed), pauseMs);
    return () => clearTimeout(timer);
  }, [typed]);
  const [, name, prefix] =
    /^(queue|state|hold|step|waiting_for|priority|worker|group|sequence|(?:tag|payload)(?:\.\w+)+):([^\s"]{0,60})$/.exec(
      settled,
    ) ?? [];
  const request = name ? { by: [countedField(name)], prefix } : skipToken;
  const { data, isPlaceholderData } = useLive(SearchService.method.countJobs, request, { everyMs: 5000 });
  if (!name || isPlaceholderData) return [];
  return (data?.counts ?? [])
    .filter(({ value }) => value !== "")
    .map(({ value, count: jobs }) => ({
      text: setTerm({ terms: [] }, name, value),
      note: `${data?.atLeast ? "at least " : ""}${count(jobs, "job")}`,
    }));
}
