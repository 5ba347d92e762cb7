// The facets that narrow a job search.
import { fromJson, type JsonObject } from "@bufbuild/protobuf";
import { type JobSummary, SearchFilterSchema, SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { whereFilter } from "@corvo/sdk/where";
import { useMemo, useRef, useState } from "react";
import { serverNow } from "../../api/server-status.js";
import { StateMark } from "../../components/data.js";
import { Dialog } from "../../components/dialog.js";
import { useStableOrder } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { amount } from "../../words/numbers.js";
import { stateNames } from "../../words/states.js";
import { countedField, type Query, readQuery, setTerm, tagNames, withoutTerm } from "./query.js";

const valuesShown = 12;

/** The number of jobs by the values of a field, if its own condition were not there. */
function useCounts(query: Query, name: string) {
  const others = withoutTerm(query, name);
  const filter = useMemo(
    () => (others === "" ? undefined : fromJson(SearchFilterSchema, whereFilter(others, query.nowMs) as JsonObject)),
    [others, query.nowMs],
  );
  const by = [countedField(name)];
  const { data } = useLive(SearchService.method.countJobs, { filter, by, limit: valuesShown }, { everyMs: 5000 });
  const more = data?.atLeast ? "≥ " : "";
  return (data?.counts ?? []).map(({ value, count }) => ({ value, count: `${more}${amount(count)}` }));
}

interface FacetProps {
  query: Query;
  onChange(text: string): void;
}

interface Sample {
  /** Jobs whose tags are offered. */
  sample: readonly JobSummary[] | undefined;
}

const termValue = (query: Query, name: string): string => query.terms.find((term) => term.name === name)?.value ?? "";

/** Offers states, queues and tags that narrow a search, each with the number of jobs that would remain. */
export function Facets({ query, sample, onChange }: FacetProps & Sample) {
  const byState = useCounts(query, "state");
  const states = termValue(query, "state").split(",").filter(Boolean);
  // They stay while the next search loads.
  const tags = useRef<readonly string[]>([]);
  tags.current = useMemo(() => sample && tagNames(query, sample), [query, sample]) ?? tags.current;
  const toggle = (state: string): void => {
    const next = states.includes(state) ? states.filter((each) => each !== state) : [...states, state];
    onChange(setTerm(query, "state", next.join(",")));
  };
  // These counts read every matching job, so they appear only once the search is about the states that they divide.
  const offers = (name: string, ...inStates: string[]): boolean =>
    termValue(query, name) !== "" || inStates.some((state) => states.includes(state));
  return (
    <section className="facets" aria-label="Filters">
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
      {offers("hold", "held") && <Values name="hold" title="Kind of hold" query={query} onChange={onChange} />}
      {["step", "waiting_for", "waiting"].some((name) => offers(name)) || termValue(query, "state") === "waiting" ? (
        <>
          <Values name="step" title="Waiting at step" query={query} onChange={onChange} />
          <Values name="waiting_for" title="Waiting for" query={query} onChange={onChange} />
        </>
      ) : null}
      <Values name="queue" title="Queue" query={query} onChange={onChange} />
      {tags.current.map((name) => (
        <Values key={name} name={name} title={name} query={query} onChange={onChange} />
      ))}
    </section>
  );
}

/** Shows the facets on a phone, which has no room next to the list. The search changes only when the user is done. */
export function FacetSheet(props: Sample & { text: string; onChange(text: string): void; onClose(): void }) {
  const [text, setText] = useState(props.text);
  const query = useMemo(() => readQuery(text, serverNow()), [text]);
  return (
    <Dialog title="Filters" action="Show jobs" onAct={() => props.onChange(text)} onClose={props.onClose}>
      <Facets query={query} sample={props.sample} onChange={setText} />
    </Dialog>
  );
}

/** The most frequent values of a field, of which one can be chosen. */
function Values({ name, title, query, onChange }: FacetProps & { name: string; title: string }) {
  const chosen = termValue(query, name);
  const all = useCounts(query, name);
  const counts = all.filter(({ value }) => value !== "");
  const steady = useStableOrder(counts, ({ value }) => value, withoutTerm(query, name) || "all");
  return (
    <fieldset>
      <legend>{title}</legend>
      {steady.map(({ value, count }) => (
        <label key={value} title={value}>
          <input
            type="checkbox"
            className="check"
            checked={chosen === value}
            onChange={() => onChange(setTerm(query, name, chosen === value ? "" : value))}
          />
          <span>{value}</span>
          <span className="n">{count}</span>
        </label>
      ))}
      {all.length === valuesShown && <p className="t-12 muted">Search for {name}:… to find rarer values.</p>}
    </fieldset>
  );
}
