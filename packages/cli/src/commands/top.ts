// `corvo top` is a full-screen live view. This file has the refresh loop, the key bindings and the terminal handling.
// The data, layout and actions are in ../top.

import { type CommandSpec, durationFlagMs, flagValue } from "../core/command.js";
import { exitCodes, Failure, usageFailure } from "../core/failure.js";
import type { Io } from "../core/io.js";
import type { Session } from "../core/session.js";
import { escapeControls } from "../text/controls.js";
import { type Action, menuOf, menuPressed, perform } from "../top/actions.js";
import { type Snapshot, Watcher } from "../top/data.js";
import { type Display, frame, type ViewState, visibleQueues } from "../top/frame.js";

export const top: CommandSpec = {
  name: "top",
  summary: "show a live view of queues and workers",
  examples: ["corvo top", "corvo top --interval 5s", "corvo top --once"],
  flags: [
    { flags: "--once", description: "print one snapshot and exit (the default when output is piped)" },
    { flags: "--interval <duration>", description: "time between refreshes, at least 200ms (default: 2s)" },
  ],
  notes: [
    "Press ? to see the keyboard shortcuts. Press x to open a menu in which you can pause or resume the selected queue, or retry its dead jobs. If you saved this server with corvo context set --production, you confirm these actions by typing the number of affected jobs.",
    "Rates are calculated from the change between two refreshes.",
    "On a sharded server, you see one namespace at a time, selected with --namespace.",
  ],
  async run(session, _args, flags) {
    const intervalMs = durationFlagMs("--interval", flagValue(flags, "interval") ?? "2s");
    if (intervalMs < 200) throw usageFailure("--interval must be 200ms or more");
    const watcher = new Watcher(session);
    if (session.output !== "table" && session.output !== "wide" && session.object(await watcher.refresh())) return;
    if (flags.once === true || !session.io.stdoutIsTty || !session.io.stdinIsTty)
      return session.lines(
        frame(await watcher.refresh(), start(), displayOf(session, false)).map((line) => line.trimEnd()),
      );
    return await live(session, watcher, intervalMs);
  },
};

const start = (): ViewState => ({ view: "queues", at: 0, filter: "", typing: false });

function displayOf(session: Session, isLive: boolean): Display {
  const { io, colors, context, client } = session;
  const ascii = !/utf-?8/i.test(io.env.LC_ALL || io.env.LC_CTYPE || io.env.LANG || "");
  const columns = io.stdoutIsTty ? Math.max(40, io.columns) : 120;
  return {
    columns,
    rows: Math.max(6, io.rows),
    colors,
    ascii,
    live: isLive,
    server: client.server,
    context: context?.name,
  };
}

/** Refreshes, draws and reads keys until q or Ctrl-C. A refresh starts after the previous one has ended. */
async function live(session: Session, watcher: Watcher, intervalMs: number): Promise<number> {
  const { io } = session;
  const end = new AbortController();
  const interrupted = io.interruption();
  interrupted.addEventListener("abort", () => end.abort());
  let choice = start();
  let stale: string | undefined;
  session.warnStale = (warning) => {
    stale = warning;
  };
  let snapshot = await watcher.refresh();
  let trouble = stale;
  // Result of the last action, shown until the next key.
  let message: string | undefined;
  const refreshTrigger = new RefreshTrigger();
  const screen = new Screen(io);
  const draw = (): void => {
    const display = displayOf(session, true);
    const lines = frame(snapshot, choice, display);
    if (message) lines[lines.length - 1] = message.slice(0, display.columns);
    else if (trouble) lines[lines.length - 1] = session.colors.red(trouble.slice(0, display.columns));
    screen.draw(lines);
  };
  const runAction = async (queue: string, act: Action): Promise<void> => {
    message = `${act.name} ${queue} …`;
    draw();
    try {
      message = await perform(session, queue, act);
    } catch (error) {
      message = error instanceof Failure ? error.message : String(error);
    }
    refreshTrigger.now();
    draw();
  };
  const unlisten = io.onKey((key) => {
    message = undefined;
    if (choice.menu && key !== "\u0003") {
      const { menu, act } = menuPressed(choice.menu, key, session.context?.production === true);
      const { queue } = choice.menu;
      choice = { ...choice, menu };
      if (act) void runAction(queue, act);
      return draw();
    }
    const next = pressed(choice, key, snapshot);
    if (next === undefined) return end.abort();
    choice = next;
    draw();
  });
  const unwatch = io.onResize(() => {
    screen.forget();
    draw();
  });
  try {
    draw();
    for (;;) {
      await io.sleep(intervalMs, AbortSignal.any([end.signal, refreshTrigger.signal()]));
      if (end.signal.aborted) return interrupted.aborted ? exitCodes.interrupted : exitCodes.ok;
      try {
        stale = undefined;
        snapshot = await watcher.refresh();
        trouble = stale;
      } catch (error) {
        // The last numbers stay visible, marked as old. The next refresh may succeed.
        if (!(error instanceof Failure)) throw error;
        trouble = `${error.message}; showing data from ${new Date(snapshot.takenMs).toISOString().slice(11, 19)}`;
      }
      draw();
    }
  } finally {
    unlisten();
    unwatch();
    screen.restore();
  }
}

/** Ends the pause between two refreshes early. */
class RefreshTrigger {
  private controller = new AbortController();
  now(): void {
    this.controller.abort();
  }
  /** Returns the signal that interrupts the next pause. */
  signal(): AbortSignal {
    if (this.controller.signal.aborted) this.controller = new AbortController();
    return this.controller.signal;
  }
}

/** Returns the view's state after a key press, or undefined to quit. */
function pressed(choice: ViewState, key: string, snapshot: Snapshot): ViewState | undefined {
  if (key === "\u0003") return undefined;
  if (choice.typing) {
    if (key === "\r" || key === "\n" || key === "\u001b") return { ...choice, typing: false };
    if (key === "\u007f") return { ...choice, filter: choice.filter.slice(0, -1), at: 0 };
    return /^[\x20-\x7e]+$/.test(key) ? { ...choice, filter: choice.filter + key, at: 0 } : choice;
  }
  const count = choice.view === "workers" ? snapshot.workers.length : visibleQueues(snapshot, choice).length;
  const move = (by: number): ViewState => ({ ...choice, at: Math.max(0, Math.min(count - 1, choice.at + by)) });
  switch (key) {
    case "q":
      return undefined;
    case "1":
      return { ...choice, view: "queues", at: 0 };
    case "5":
      return { ...choice, view: "workers", at: 0 };
    case "?":
      return { ...choice, view: choice.view === "help" ? "queues" : "help" };
    case "j":
    case "\u001b[B":
      return move(1);
    case "k":
    case "\u001b[A":
      return move(-1);
    case "x": {
      const queue = choice.view === "queues" ? visibleQueues(snapshot, choice)[choice.at] : undefined;
      return queue ? { ...choice, menu: menuOf(queue) } : choice;
    }
    case "/":
      return { ...choice, typing: true };
    case "-":
      return { ...choice, filter: "", at: 0 };
    default:
      return choice;
  }
}

const csi = "\u001b[";

/** Controls the terminal in full-screen mode. It redraws only the lines that have changed. */
class Screen {
  private drawn: readonly string[] = [];

  constructor(private readonly io: Io) {
    // Alternate screen, hidden cursor.
    io.stdout(`${csi}?1049h${csi}?25l${csi}2J`);
  }

  draw(lines: readonly string[]): void {
    let out = "";
    lines.forEach((line, i) => {
      if (line !== this.drawn[i]) out += `${csi}${i + 1};1H${escapeControls(line)}${csi}0m${csi}K`;
    });
    if (lines.length < this.drawn.length) out += `${csi}${lines.length + 1};1H${csi}J`;
    this.drawn = lines;
    if (out) this.io.stdout(out);
  }

  /** Clears the screen, so that everything is redrawn after the terminal was resized. */
  forget(): void {
    this.drawn = [];
    this.io.stdout(`${csi}2J`);
  }

  restore(): void {
    this.io.stdout(`${csi}?25h${csi}?1049l`);
  }
}
