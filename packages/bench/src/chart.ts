// Draws one row of the comparison as an SVG image, with a bar for each product in two panels. The image has its own
// background, so it stays readable on a page whose colour scheme it does not detect.
import { type Compared, figureOf, type ProductResult } from "./comparison-row.js";
import { products } from "./shapes.js";
import { format } from "./table.js";

interface Panel {
  title: string;
  value(result: ProductResult): number;
}

const ratePanels: Panel[] = [
  { title: "Jobs per second (more is better)", value: (result) => figureOf(result, "perSecond")! },
  {
    title: "CPU µs per job, server and client",
    value: (result) => figureOf(result, "serverCpuUs")! + figureOf(result, "clientCpuUs")!,
  },
];
const latencyPanels: Panel[] = [
  { title: "Median in ms (less is better)", value: (result) => figureOf(result, "p50Ms")! },
  { title: "99th percentile in ms", value: (result) => figureOf(result, "p99Ms")! },
];

const [width, margin, labelWidth, panelWidth, barWidthMax, lineHeight, firstBarY] = [720, 16, 165, 275, 200, 28, 86];

const style = `
svg { --paper: #fff; --ink: #1f2328; --faint: #59636e; --peer: #9aa4af; --own: #0969da; font: 14px system-ui, sans-serif }
@media (prefers-color-scheme: dark) { svg { --paper: #161b22; --ink: #e6edf3; --faint: #9ea7b3; --peer: #656f7b; --own: #4493f8 } }
text { fill: var(--ink) }
text.title { font-size: 16px; font-weight: 600 }
text.note { font-size: 12px; fill: var(--faint) }
text.corvo { font-weight: 600 }
rect { fill: var(--peer) }
rect.paper { fill: var(--paper) }
rect.corvo { fill: var(--own) }
rect.everysec { fill: none; stroke: var(--peer); stroke-dasharray: 3 2 }
`;

/** Returns the image. `captions` are lines of plain text that say how the row was measured. */
export function drawChart(title: string, { figure, results }: Compared, captions: string[]): string {
  const text = (x: number, y: number, kind: string, content: string) =>
    `<text x="${x}" y="${y}" class="${kind}">${content.replaceAll("&", "&amp;").replaceAll("<", "&lt;")}</text>`;
  const yOf = (line: number) => firstBarY + line * lineHeight;
  const panels = (figure === "perSecond" ? ratePanels : latencyPanels).flatMap((panel, column) => {
    const x = labelWidth + column * panelWidth;
    const values = results.map(panel.value);
    if (!values.every(Number.isFinite)) throw new Error(`the report lacks figures for "${title}"; measure it on Linux`);
    const bars = results.flatMap(({ product }, line) => {
      const length = Math.ceil((barWidthMax * values[line]) / Math.max(...values));
      return [
        `<rect x="${x}" y="${yOf(line) - 14}" width="${length}" height="18" rx="2" class="${product}"/>`,
        text(x + length + 6, yOf(line), product, roughly(values[line])),
      ];
    });
    return [text(x, yOf(-1), "note", panel.title), ...bars];
  });
  const height = yOf(results.length) + 18 * captions.length;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}">`,
    `<style>${style}</style>`,
    `<rect width="${width}" height="${height}" rx="8" class="paper"/>`,
    text(margin, 28, "title", title),
    ...results.map(({ product }, line) => text(margin, yOf(line), product, products[product].name)),
    ...panels,
    ...captions.map((caption, line) => text(margin, yOf(results.length) + 4 + 18 * line, "note", caption)),
    "</svg>\n",
  ].join("\n");
}

/** Formats a figure with three significant digits, which is already more than a second run would repeat. */
export const roughly = (value: number): string => format(Number(value.toPrecision(3)));
