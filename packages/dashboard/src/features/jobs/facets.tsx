import { fromJson, type JsonObject } from "@bufbuild/protobuf";
import { SearchFilterSchema, SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { whereFilter } from "@corvo/sdk/where";
import { useMemo } from "react";
import { StateMark } from "../../components/data.js";
import { useLive } from "../../live/use-live.js";
import { amount } from "../../words/numbers.js";
import { stateNames } from "../../words/states.js";
import { type Query, setTerm, withoutTerm } from "./query.js";

const valuesShown = 12;

/** The number of jobs by the values of a field, if its own condition were not there. */
function useCounts(query: Query, name: "state" | "queue") {
  const others = withoutTerm(query, name);
  const filter = useMemo(
    () => (others === "" ? undefined : fromJson(SearchFilterSchema, whereFilter(others, Date.now()) as JsonObject)),
    [others],
  );
  const { data } = useLive(
    SearchService.method.countJobs,
    { filter, by: [name], limit: valuesShown },
    { everyMs: 5000 },
  );
  const more = data?.atLeast ? "≥ " : "";
  return (data?.counts ?? []).map(({ value, count }) => ({ value, count: `${more}${amount(count)}` }));
}

/** States and queues to narrow a search, with what each would leave. */
export function Facets({ query, onChange }: { query: Query; onChange(text: string): void }) {
  const byState = useCounts(query, "state");
  const byQueue = useCounts(query, "queue");
  const termValue = (name: string): string => query.terms.find((term) => term.name === name)?.value ?? "";
  const states = termValue("state").split(",").filter(Boolean);
  const queue = termValue("queue");
  const toggle = (state: string): void => {
    const next = states.includes(state) ? states.filter((each) => each !== state) : [...states, state];
    onChange(setTerm(query, "state", next.join(",")));
  };
  return (
    <form className="facets" aria-label="Narrow down">
      <fieldset>
        <legend>State</legend>
        {stateNames.map((state) => (
          <label key={state}>
            <input type="checkbox" className="check" checked={states.includes(state)} onChange={() => toggle(state)} />
            <StateMark state={state} />
            <span className="n">{byState.find(({ value }) => value === state)?.count ?? 0}</span>
          </label>
        ))}
      </fieldset>
      <fieldset>
        <legend>Queue</legend>
        {byQueue.map(({ value, count }) => (
          <label key={value} title={value}>
            <input
              type="checkbox"
              className="check"
              checked={queue === value}
              onChange={() => onChange(setTerm(query, "queue", queue === value ? "" : value))}
            />
            <span>{value}</span>
            <span className="n">{count}</span>
          </label>
        ))}
      </fieldset>
    </form>
  );
}
