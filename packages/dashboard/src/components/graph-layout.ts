// Positions the nodes and edges of a graph. This file and dagre are only loaded when a page shows a graph.
import { Graph, layout, type Point } from "@dagrejs/dagre";

type Edges = readonly (readonly [from: number, to: number])[];

/** Lays a graph out from left to right if that fits into `widthMax` pixels, and otherwise in the narrower direction. */
export function layOut(nodeCount: number, edges: Edges, widthMax: number) {
  // Narrower nodes let two parallel branches fit on a phone.
  const nodeWidth = widthMax < 464 ? 170 : 208;
  const across = inDirection("LR", nodeCount, edges, nodeWidth);
  if (across.width <= widthMax) return across;
  const down = inDirection("TB", nodeCount, edges, nodeWidth);
  return down.width < across.width ? down : across;
}

function inDirection(rankdir: "LR" | "TB", nodeCount: number, edges: Edges, nodeWidth: number) {
  const nodeSize = { width: nodeWidth, height: 48 };
  const isAcross = rankdir === "LR";
  const graph = new Graph().setGraph({ rankdir, nodesep: 16, ranksep: isAcross ? 48 : 28, marginx: 16, marginy: 16 });
  const ids = Array.from({ length: nodeCount }, (_, index) => String(index));
  for (const id of ids) graph.setNode(id, { ...nodeSize });
  for (const [from, to] of edges) graph.setEdge(ids[from], ids[to], {});
  // Siblings keep their order, so that the picture matches the order for the keyboard and stays stable as it grows.
  layout(graph, { disableOptimalOrderHeuristic: true });
  const [halfWidth, halfHeight] = [nodeSize.width / 2, nodeSize.height / 2];
  /** The middle of the side at which edges leave (1) or enter (-1) a node. */
  const port = ({ x, y }: Point, side: number): Point =>
    isAcross ? { x: x + side * halfWidth, y } : { x, y: y + side * halfHeight };
  const paths = edges.map(([from, to]) => {
    // Every second point of an edge marks where it passes a layer of nodes.
    const bends: Point[] = graph.edge(ids[from], ids[to]).points.slice(2, -2);
    const passes = bends.flatMap((point, i) => (i % 2 === 0 ? [port(point, -1), port(point, 1)] : []));
    return curve([port(graph.node(ids[from]), 1), ...passes, port(graph.node(ids[to]), -1)], isAcross);
  });
  const boxes = ids.map((id) => ({
    ...nodeSize,
    left: graph.node(id).x - halfWidth,
    top: graph.node(id).y - halfHeight,
  }));
  const { width, height } = graph.graph() as typeof nodeSize;
  return { width, height, boxes, paths };
}

/** Returns an SVG path that passes through each point in the graph's direction. */
function curve(points: readonly Point[], isAcross: boolean): string {
  const parts = points.map(({ x, y }, i) => {
    if (i === 0) return `M${x} ${y}`;
    const from = points[i - 1];
    return isAcross
      ? `C${x - 12} ${from.y} ${from.x + 12} ${y} ${x - 6} ${y}H${x}`
      : `C${from.x} ${y - 6} ${x} ${from.y} ${x} ${y - 6}V${y}`;
  });
  return parts.join("");
}
