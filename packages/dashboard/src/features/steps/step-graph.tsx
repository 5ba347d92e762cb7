// The graph of a job's steps. It shows what has happened so far, because the server cannot know what a handler will do.
import { useMemo } from "react";
import { useNow } from "../../api/server-status.js";
import { Graph, GraphCard } from "../../components/graph.js";
import { count, duration } from "../../words/numbers.js";
import { isGroup, predecessorsOf, type StepNode } from "../../words/steps.js";
import { flatten, type Row } from "./rows.js";

/** A larger graph is unreadable, and its layout would block the page. */
const nodesMax = 100;

interface StepGraphProps {
  queue: string;
  tree: readonly StepNode[];
  /** The row of each node of `tree`. */
  rows: readonly Row[];
  selected: Row | undefined;
  onSelect(row: Row): void;
}

export function StepGraph({ queue, tree, rows, selected, onSelect }: StepGraphProps) {
  const now = useNow();
  const predecessors = useMemo(() => predecessorsOf(tree), [tree]);
  const drawn = flatten(rows, ({ step }) => isGroup(step!)).filter(({ name }) => predecessors.has(name));
  const keys = new Map(drawn.slice(-nodesMax).map(({ name, key }) => [name, key]));
  const omitted = drawn.length - keys.size;
  const keysBefore = ({ name }: Row): string[] => {
    const found = predecessors.get(name)!.flatMap((earlier) => keys.get(earlier) ?? []);
    return found.length > 0 ? found : ["start"];
  };
  const start =
    omitted > 0 ? (
      <GraphCard title={count(omitted, "earlier step")} note="listed in the timeline" />
    ) : (
      <GraphCard title={queue} note="job started" state="pending" />
    );
  const nodes = drawn.slice(-nodesMax).map((row) => ({
    id: row.key,
    after: keysBefore(row),
    card: (
      <GraphCard
        title={row.label}
        note={
          !isGroup(row.step!) ? `${row.status.word} · ${duration((row.toMs ?? now) - row.fromMs)}` : row.outcome(now)
        }
        state={row.status.state}
        isCurrent={row === selected}
        onClick={() => onSelect(row)}
      />
    ),
  }));
  return <Graph label="Graph of steps" nodes={[{ id: "start", after: [], card: start }, ...nodes]} />;
}
