// Lays out the screen of `corvo top` as lines of text, without any input or output.

import type { Colors } from "../core/session.js";
import { age, shortDuration } from "../text/format.js";
import { type Menu, menuLines } from "./actions.js";
import type { QueueRow, Snapshot } from "./data.js";

export type View = "queues" | "workers" | "help";

/** The user's selection. */
export interface ViewState {
  view: View;
  /** The index of the selected row. */
  at: number;
  /** Shows only queues and workers with this text in their names. */
  filter: string;
  /** The filter is being edited. */
  typing: boolean;
  /** The menu of a queue, while it is open. */
  menu?: Menu;
}

export interface Display {
  columns: number;
  rows: number;
  colors: Colors;
  /** True if the terminal does not support UTF-8, so that bars and arrows must be drawn in ASCII. */
  ascii: boolean;
  /** A user can press keys. */
  live: boolean;
  server: string;
  context?: string;
}

/** The screen as lines of text, not wider than the terminal. A pure function of data, selection and appearance. */
export function frame(snapshot: Snapshot, choice: ViewState, display: Display): string[] {
  const body = choice.menu
    ? menuLines(choice.menu, display.context)
    : choice.view === "help"
      ? help()
      : choice.view === "workers"
        ? workerLines(snapshot, choice, display)
        : queueLines(snapshot, choice, display);
  const lines = [head(snapshot, display), ...body];
  const room = display.live ? display.rows - 1 : lines.length;
  const shown = lines.slice(0, room);
  if (display.live) {
    while (shown.length < room) shown.push("");
    shown.push(foot(choice, display));
  }
  return shown.map((line) => fit(line, display.columns));
}

export function visibleQueues(snapshot: Snapshot, choice: ViewState): readonly QueueRow[] {
  return snapshot.queues.filter((queue) => queue.name.includes(choice.filter));
}

function head(snapshot: Snapshot, display: Display): string {
  const { colors: c } = display;
  const { node, queues } = snapshot;
  const sum = (of: (queue: QueueRow) => number | undefined): string =>
    rate(queues.reduce((total, queue) => total + (of(queue) ?? 0), 0));
  const state = node.status ?? "unknown";
  const known = queues.some((queue) => queue.inPerSecond !== undefined);
  const parts = [
    c.bold("corvo top"),
    display.context ?? display.server,
    snapshot.hiddenNamespaces && c.yellow("only namespace default"),
    `${display.ascii ? "*" : "●"} ${state === "healthy" ? c.green(state) : c.yellow(state)}`,
    node.leader_id ? `leader ${node.leader_id}` : undefined,
    known ? `in ${sum((queue) => queue.inPerSecond)}/s  out ${sum((queue) => queue.outPerSecond)}/s` : undefined,
    snapshot.spentUsd ? `$${snapshot.spentUsd.toFixed(2)} in 24h` : undefined,
    new Date(snapshot.takenMs).toISOString().slice(11, 19),
  ];
  return parts.filter(Boolean).join("  ");
}

interface Cell {
  title: string;
  width: number;
  left?: boolean;
  value(queue: QueueRow): string;
  paint?(text: string, queue: QueueRow): string;
}

function queueLines(snapshot: Snapshot, choice: ViewState, display: Display): string[] {
  const { colors: c } = display;
  const rows = visibleQueues(snapshot, choice);
  const nameWidth = Math.max(5, Math.min(32, ...[Math.max(0, ...rows.map((queue) => queue.name.length))]));
  const cells: Cell[] = [
    {
      title: "QUEUE",
      width: nameWidth,
      left: true,
      value: (queue) => cut(queue.name, nameWidth),
      paint: (text, queue) => (queue.paused ? c.yellow(text) : text),
    },
    { title: "PEND", width: 7, value: (queue) => String(queue.pending) },
    {
      title: "ACT/LIM",
      width: 9,
      value: (queue) => (queue.max_concurrency ? `${queue.active}/${queue.max_concurrency}` : String(queue.active)),
      paint: c.green,
    },
    {
      title: "OLDEST",
      width: 7,
      value: (queue) => (queue.oldest_pending_at ? age(queue.oldest_pending_at, snapshot.takenMs) : "-"),
    },
    { title: "IN/s", width: 6, value: (queue) => rate(queue.inPerSecond) },
    { title: "OUT/s", width: 6, value: (queue) => rate(queue.outPerSecond) },
    { title: "DRAINS", width: 8, value: drains, paint: (text) => (text.trim() === "growing" ? c.red(text) : text) },
    {
      title: "HELD",
      width: 5,
      value: (queue) => String(queue.held),
      paint: (text, queue) => (queue.held > 0 ? c.yellow(text) : c.dim(text)),
    },
    {
      title: "DEAD",
      width: 6,
      value: (queue) => String(queue.dead),
      paint: (text, queue) => (queue.dead > 0 ? c.red(text) : c.dim(text)),
    },
    {
      title: "WRK",
      width: 4,
      value: (queue) => String(queue.workers),
      paint: (text, queue) => (queue.workers === 0 && queue.pending > 0 ? c.red(text) : text),
    },
  ];
  // On narrow terminals, the least important columns are omitted first.
  const order = ["DRAINS", "IN/s", "OUT/s", "HELD", "OLDEST", "WRK", "DEAD"];
  while (order.length > 0 && width(cells) > display.columns - 1) {
    const drop = order.shift();
    const at = cells.findIndex((cell) => cell.title === drop);
    if (at >= 0) cells.splice(at, 1);
  }
  const spark = display.columns - 1 - width(cells) >= 12;
  const line = (of: (cell: Cell) => string): string => cells.map(of).join(" ");
  const pad = (text: string, cell: Cell): string => (cell.left ? text.padEnd(cell.width) : text.padStart(cell.width));
  const lines = [c.dim(` ${line((cell) => pad(cell.title, cell))}${spark ? "  TREND" : ""}`)];
  rows.forEach((queue, i) => {
    const marked = display.live && i === choice.at;
    const text = line((cell) => cell.paint?.(pad(cell.value(queue), cell), queue) ?? pad(cell.value(queue), cell));
    const bars = spark && queue.history.length > 0 ? `  ${bar(queue.history, display.ascii)}` : "";
    lines.push(
      `${marked ? (display.ascii ? ">" : "▸") : " "}${text}${bars}${queue.paused ? c.yellow("  paused") : ""}`,
    );
  });
  if (rows.length === 0)
    lines.push(choice.filter ? `No queue matches "${choice.filter}"` : "No queues yet: corvo enqueue hello '{}'");
  return scrolled(lines, choice.at, display);
}

function workerLines(snapshot: Snapshot, choice: ViewState, display: Display): string[] {
  const rows = snapshot.workers.filter((worker) => worker.id.includes(choice.filter));
  const idWidth = Math.max(6, Math.min(40, Math.max(0, ...rows.map((worker) => worker.id.length))));
  const lines = [display.colors.dim(` ${"WORKER".padEnd(idWidth)} ${"HOST".padEnd(16)} ACTIVE  LAST SEEN  QUEUES`)];
  for (const worker of rows) {
    const heard = age(worker.last_heartbeat, snapshot.takenMs);
    lines.push(
      ` ${cut(worker.id, idWidth).padEnd(idWidth)} ${cut(worker.hostname ?? "-", 16).padEnd(16)} ${String(worker.active ?? "-").padStart(6)}  ${heard.padStart(9)}  ${(worker.queues ?? "-").replaceAll(/[[\]"]/g, "")}`,
    );
  }
  if (rows.length === 0) lines.push("No workers connected");
  return scrolled(lines, choice.at, display);
}

function help(): string[] {
  return [
    "",
    " [1] queues   [5] workers   [?] keys   [q] quit",
    "j k or arrows: select a row     /: filter by name (Enter applies)     -: clear the filter",
    "x: pause or resume the selected queue, or retry its dead jobs (asks first)",
    "To get these numbers as JSON, run: corvo queue list -o json",
  ];
}

function foot(choice: ViewState, display: Display): string {
  if (choice.typing) return `/${choice.filter}`;
  const filter = choice.filter ? `  filter: ${choice.filter}` : "";
  return display.colors.dim(`[1]queues [5]workers  / filter  j k  x act  ? keys  q quit${filter}`);
}

/** Keeps the selected line visible below the header. */
function scrolled(lines: string[], at: number, display: Display): string[] {
  const room = display.live ? display.rows - 3 : lines.length;
  const from = Math.max(0, Math.min(at - room + 1, lines.length - 1 - room));
  return [lines[0], ...lines.slice(1 + from, 1 + from + room)];
}

const width = (cells: readonly Cell[]): number => cells.reduce((total, cell) => total + cell.width + 1, 0);
const cut = (text: string, size: number): string => (text.length > size ? `${text.slice(0, size - 1)}…` : text);

function rate(perSecond: number | undefined): string {
  if (perSecond === undefined) return "-";
  return perSecond >= 10 || perSecond === 0 ? String(Math.round(perSecond)) : perSecond.toFixed(1);
}

/** Estimates how long the queue takes to become empty at the current rates. */
function drains(queue: QueueRow): string {
  if (queue.inPerSecond === undefined || queue.outPerSecond === undefined || queue.pending === 0) return "-";
  const pace = queue.outPerSecond - queue.inPerSecond;
  if (pace <= 0) return queue.inPerSecond > queue.outPerSecond ? "growing" : "-";
  return shortDuration((queue.pending / pace) * 1000);
}

function bar(values: readonly number[], ascii: boolean): string {
  const steps = ascii ? "_.-=#" : "▁▂▃▄▅▆▇█";
  const max = Math.max(1, ...values);
  return values.map((value) => steps[Math.round((value / max) * (steps.length - 1))]).join("");
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: codes of colours begin with one
const colourCode = /(\u001b\[[0-9;]*m)/;
// biome-ignore lint/suspicious/noControlCharactersInRegex: these must not reach the terminal
const controls = /[\u0000-\u001f\u007f-\u009f]/g;

/** Truncates a line with colours to a width. Escape sequences have no width. */
export function fit(line: string, columns: number): string {
  let room = columns;
  let out = "";
  for (const part of line.split(colourCode)) {
    if (colourCode.test(part)) out += part;
    else {
      const text = [...part.replace(controls, " ")].slice(0, room);
      out += text.join("");
      room -= text.length;
    }
  }
  return out;
}
