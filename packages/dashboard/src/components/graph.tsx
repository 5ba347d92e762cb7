// Draws a directed graph, such as a job's steps, a chain, a batch or a job's dependencies. The nodes are an ordinary list
// of links and buttons, so they work with a keyboard and a screen reader. Only the edges are SVG.
import { useQuery } from "@tanstack/react-query";
import { type ReactNode, useEffect, useId, useMemo, useRef, useState } from "react";
import { Link } from "../router/link.js";
import type { StateName } from "../words/states.js";
import { Icon } from "./icon.js";
import { Failed, Loading } from "./panel-state.js";

export interface GraphNode {
  id: string;
  /** The IDs of the nodes from which an edge leads to this node. */
  after: readonly string[];
  /** Draws those edges with dashes, for a connection that is conditional or does not make the node wait. */
  dashed?: boolean;
  /** The node's content, which should be a `GraphCard`. */
  card: ReactNode;
}

export function Graph({ label, nodes }: { label: string; nodes: readonly GraphNode[] }) {
  const frame = useRef<HTMLElement>(null);
  const arrow = useId();
  const [widthMax, setWidthMax] = useState(0);
  useEffect(() => {
    const observer = new ResizeObserver(([{ target }]) => setWidthMax((target as HTMLElement).offsetWidth));
    observer.observe(frame.current!);
    return () => observer.disconnect();
  }, []);
  const { edges, placed, error } = useLayout(nodes, widthMax);
  // A graph that is larger than its frame opens with its first node in view.
  const { left = 0, top = 0, width = 0 } = placed?.boxes[0] ?? {};
  useEffect(() => {
    const { clientWidth, clientHeight } = frame.current!;
    frame.current!.scrollTo(left + (width - clientWidth) / 2, top - clientHeight / 2);
  }, [left, top, width]);
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll the graph
    <figure ref={frame} className="graph" aria-label={label} tabIndex={0}>
      {placed ? (
        <div className="graph-canvas" style={{ width: placed.width, height: placed.height }}>
          <svg width={placed.width} height={placed.height} aria-hidden>
            <marker id={arrow} markerWidth="6" markerHeight="6" refX="5" refY="3" orient="auto">
              <path d="M0 0L5 3L0 6Z" />
            </marker>
            {edges.map(([from, to], i) => (
              <path
                key={`${from} ${to}`}
                d={placed.paths[i]}
                markerEnd={`url(#${arrow})`}
                strokeDasharray={nodes[to].dashed ? "4 4" : undefined}
              />
            ))}
          </svg>
          <ol>
            {nodes.map(({ id, card }, i) => (
              <li key={id} style={placed.boxes[i]}>
                {card}
              </li>
            ))}
          </ol>
        </div>
      ) : error ? (
        <Failed error={error} />
      ) : (
        <Loading />
      )}
    </figure>
  );
}

/** Loads the layout library, and runs it again only when the graph's shape or the available width changes. */
function useLayout(nodes: readonly GraphNode[], widthMax: number) {
  const { data: layOut, error } = useQuery({
    queryKey: ["graph layout"],
    queryFn: async () => (await import("./graph-layout.js")).layOut,
  });
  const indexOf = new Map(nodes.map(({ id }, index) => [id, index]));
  const edges = nodes.flatMap(({ after }, to) =>
    after.filter((id) => indexOf.has(id)).map((id) => [indexOf.get(id)!, to] as const),
  );
  const shape = JSON.stringify(edges);
  const placed = useMemo(
    () => (widthMax > 0 ? layOut?.(nodes.length, JSON.parse(shape), widthMax) : undefined),
    [layOut, nodes.length, shape, widthMax],
  );
  return { edges, placed, error };
}

interface GraphCardProps {
  title: string;
  /** The second line. It should name the state, which is otherwise only shown by a colour and an icon. */
  note: string;
  /** Without a state, the card is drawn as a placeholder. */
  state?: StateName;
  isCurrent?: boolean;
  /** Makes the card a link. */
  to?: string;
  /** Makes the card a button. */
  onClick?(): void;
}

export function GraphCard({ title, note, state, isCurrent, to, onClick }: GraphCardProps) {
  const props = {
    className: `graph-card ${state ? `s-${state}` : "placeholder"}`,
    title: `${title}\n${note}`,
    "aria-current": isCurrent || undefined,
    children: (
      <>
        <Icon name={state ?? "blocked"} />
        <b>{title}</b> <span>{note}</span>
      </>
    ),
  };
  if (to !== undefined) return <Link to={to} {...props} />;
  return onClick ? <button type="button" onClick={onClick} {...props} /> : <div {...props} />;
}
