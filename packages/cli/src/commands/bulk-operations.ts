// `corvo operation` inspects, watches and cancels a bulk operation that runs in the background.

import type { BulkTask } from "@corvo/gen/corvo/rest-types.js";
import type { CommandGroup, CommandSpec } from "../core/command.js";
import { exitCodes, Failure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { plural, progressBar, shortDuration } from "../text/format.js";
import { declared, rpcCommand } from "./rpc-command.js";

const exampleOperation = "bulk_m3w_1";

/** Formats the reasons for skipping jobs, like `3 not found, 2 wrong state`. The text is empty if none were skipped. */
function skippedText(skipped: Readonly<Record<string, number | string>> | undefined): string {
  return Object.entries(skipped ?? {})
    .map(([why, count]) => `${count} ${why.replaceAll("_", " ")}`)
    .join(", ");
}

/** Says which jobs an action has skipped, and returns the exit code for that. */
export function reportSkipped(session: Session, action: unknown, skipped: BulkTask["skipped"]): number {
  const text = skippedText(skipped);
  if (text === "") return exitCodes.ok;
  session.note(`skipped: ${text}`);
  if (action === "delete" && skipped?.wrong_state)
    session.note("The jobs of unfinished workflows are deleted only with --force, which runs none of their undos.");
  return exitCodes.partly;
}

/** How a bulk action has ended. */
export interface BulkEnd {
  exitCode: number;
  /** A log index that includes all changes of the action. It is undefined if the action is still running. */
  logIndex?: number;
}

const running = (task: BulkTask): boolean => task.status === "queued" || task.status === "running";

/**
 * Waits for a background operation and shows its progress: in place on a terminal, occasionally elsewhere. Ctrl-C does
 * not stop the operation.
 */
export async function watchOperation(session: Session, id: string, printsResult = true): Promise<BulkEnd> {
  const { io } = session;
  const startMs = io.nowMs();
  const end = io.interruption();
  let printedMs = startMs;
  for (;;) {
    const response = await session.client.call("getBulkTask", { id });
    const task = response.body;
    if (!running(task)) {
      if (io.stderrIsTty) io.stderr("\r\u001b[K");
      if (printsResult)
        session.printChange(response, id, `Affected: ${task.affected ?? 0} jobs (${io.nowMs() - startMs}ms)`);
      const exitCode = reportSkipped(session, task.action, task.skipped);
      if (task.status !== "completed")
        throw new Failure(
          exitCodes.partly,
          `bulk operation ${id} is ${task.status}${task.error ? `: ${task.error}` : ""}`,
        );
      return { exitCode, logIndex: response.logIndex ?? 0 };
    }
    if (io.stderrIsTty && !session.quiet) io.stderr(`\r${progressLine(task, io.nowMs() - startMs)}\u001b[K`);
    else if (io.nowMs() - printedMs >= 10_000) {
      printedMs = io.nowMs();
      session.note(progressLine(task, printedMs - startMs));
    }
    await io.sleep(200, end);
    if (end.aborted) {
      session.note(
        `${io.stderrIsTty ? "\n" : ""}the operation continues on the server: corvo operation watch ${id}   ·   stop it: corvo operation cancel ${id}`,
      );
      return { exitCode: exitCodes.interrupted };
    }
  }
}

/** Formats an operation's progress, like `retry 8,120/12,301 ▓▓▓▓▓░░ 66% 2,100/s ~2s`. */
function progressLine(task: BulkTask, elapsedMs: number): string {
  const { processed = 0, total = 0 } = task;
  const share = total > 0 ? Math.min(1, processed / total) : 0;
  const number = (n: number): string => n.toLocaleString("en-US");
  const rate = elapsedMs > 0 ? (processed * 1000) / elapsedMs : 0;
  const left = rate > 0 ? ` ~${shortDuration(((total - processed) * 1000) / rate)}` : "";
  return `${task.action} ${number(processed)}/${number(total)} ${progressBar(share)} ${number(Math.round(rate))}/s${left}`;
}

const show = rpcCommand("getBulkTask", {
  command: "show <operation=id>",
  summary: "show the progress of a bulk operation, and why jobs were skipped",
  examples: [`corvo operation show ${exampleOperation}`],
  print(task, session) {
    session.line(`Bulk operation ${task.id}: ${task.action}, ${task.status}`);
    session.line(`${task.processed} of ${plural(task.total, "job")} processed, ${task.affected} changed`);
    const skipped = skippedText(task.skipped);
    if (skipped !== "") session.line(`skipped: ${skipped}`);
  },
});

const watch: CommandSpec = {
  name: "watch",
  args: "<operation>",
  summary: "show a bulk operation's progress until it finishes",
  examples: [`corvo operation watch ${exampleOperation}`],
  notes: [
    "Pressing Ctrl-C stops watching, but the operation continues on the server. The exit code is 7 if the operation has skipped jobs or was cancelled.",
  ],
  run: async (session, [id]) => (await watchOperation(session, id)).exitCode,
};

const cancel = rpcCommand("cancelBulkTask", {
  command: "cancel <operation=id>",
  summary: "stop a bulk operation without undoing the changes it has made",
  examples: [`corvo operation cancel ${exampleOperation}`],
  success: ({ status }, { request }) =>
    `Bulk operation ${request.id} ${status === "cancelled" ? status : `has already finished: ${status}`}`,
});

export const operationGroup: CommandGroup = {
  name: "operation",
  summary: "inspect, watch or cancel the operations that corvo bulk starts",
  subcommands: [declared("operation list"), show, declared("operation items"), watch, cancel],
};
