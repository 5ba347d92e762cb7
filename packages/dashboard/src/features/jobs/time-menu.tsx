// The menu that narrows a job search to a recent period, or to the period between two times.
import type { Term } from "@corvo/sdk/where";
import { useState } from "react";
import { Choice } from "../../components/choice.js";
import { clock } from "../../words/time.js";
import { isAboutTime, periodOf } from "./period.js";
import { PeriodDialog } from "./period-dialog.js";
import type { Query } from "./query.js";

/** Conditions on the time since a job was added. */
const ages = [
  { value: "", label: "Any time" },
  { value: "age<15m", label: "Last 15 minutes" },
  { value: "age<1h", label: "Last hour" },
  { value: "age<1d", label: "Last 24 hours" },
  { value: "age<7d", label: "Last 7 days" },
];
const between = { value: "between", label: "Between two times…" };

const textOf = (terms: readonly Term[]): string => terms.map(({ text }) => text).join(" ");

export function TimeMenu({ query, onChange }: { query: Query; onChange(text: string): void }) {
  const [isAsking, setIsAsking] = useState(false);
  const current = textOf(query.terms.filter(isAboutTime));
  const others = textOf(query.terms.filter((term) => !isAboutTime(term)));
  const replace = (conditions: string): void => onChange(`${others} ${conditions}`.trim());
  const own = ages.some(({ value }) => value === current) ? [] : [{ value: current, label: periodLabel(query) }];
  return (
    <>
      <Choice
        label="Time range"
        value={current}
        choices={[...own, ...ages, between]}
        onChoose={(value) => (value === between.value ? setIsAsking(true) : replace(value))}
      />
      {isAsking && <PeriodDialog period={periodOf(query)} onChoose={replace} onClose={() => setIsAsking(false)} />}
    </>
  );
}

/** Says a query's period in the reader's time zone, which may differ from that of the person who wrote the query. */
function periodLabel(query: Query): string {
  const { fromMs, toMs } = periodOf(query);
  const time = (ms: number): string => clock(ms, query.nowMs, { seconds: ms % 60_000 !== 0 });
  if (fromMs === undefined) return `Before ${time(toMs!)}`;
  return toMs === undefined ? `Since ${time(fromMs)}` : `${time(fromMs)} to ${time(toMs)}`;
}
