// The graph of a job's steps. It shows what has happened so far, because the server cannot know what a handler will do.
import { useMemo } from "react";
import { useNow } from "../../api/server-status.js";
import { Graph, GraphCard } from "../../components/graph.js";
import { count, duration } from "../../words/numbers.js";
import { predecessorsOf, type StepGroup } from "../../words/steps.js";
import type { Row } from "./rows.js";

/** A larger graph is unreadable, and its layout would block the page. */
const nodesMax = 100;

interface StepGraphProps {
  queue: string;
  groups: readonly StepGroup[];
  /** The row of each group. */
  rows: readonly Row[];
  selected: Row | undefined;
  onSelect(row: Row): void;
}

export function StepGraph({ queue, groups, rows, selected, onSelect }: StepGraphProps) {
  const now = useNow();
  const predecessors = useMemo(() => predecessorsOf(groups.slice(-nodesMax)), [groups]);
  const omitted = groups.slice(0, -nodesMax).reduce((sum, { steps }) => sum + steps.length, 0);
  const start =
    omitted > 0 ? (
      <GraphCard title={count(omitted, "earlier step")} note="listed in the timeline" />
    ) : (
      <GraphCard title={queue} note="job started" state="pending" />
    );
  const nodes = rows.slice(-nodesMax).map((row, i, latest) => ({
    id: row.key,
    after: predecessors[i].length > 0 ? predecessors[i].map((index) => latest[index].key) : ["start"],
    card: (
      <GraphCard
        title={row.name}
        note={row.step ? `${row.status.word} · ${duration((row.toMs ?? now) - row.fromMs)}` : row.outcome(now)}
        state={row.status.state}
        isCurrent={row === selected}
        onClick={() => onSelect(row)}
      />
    ),
  }));
  return <Graph label="Graph of steps" nodes={[{ id: "start", after: [], card: start }, ...nodes]} />;
}
