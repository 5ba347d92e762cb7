// `corvo retention` and `corvo queue set-text-index` show and control what a queue keeps on disk.

import type { Queue, Retention } from "@corvo/gen/corvo/rest-types.js";
import { parsePeriodMs, parseSize, periodText, sizeText } from "@corvo/sdk/where";
import { type CommandGroup, type CommandSpec, type Flags, flagValue, requestIdFlag } from "../core/command.js";
import { exitCodes, Failure, usageFailure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { guardQueueName, listQueues, rejectWildcard } from "../input/queues.js";
import { defaultRetention, ifAllowed, lossesOf } from "../input/retention.js";
import { parseChoice } from "../input/values.js";
import { printOne } from "../output/listing.js";
import { byteText } from "../text/format.js";

const states = ["completed", "dead", "cancelled"] as const;

/** Summarizes a queue's own settings, as in `completed 1h, at most 10GB`. It is empty if the queue has none. */
export function retentionText(retention: Retention = {}): string {
  const periods = states.flatMap((state) => {
    const ms = retention[`${state}_ms`];
    return ms === undefined ? [] : `${state} ${periodText(ms)}`;
  });
  const { max_bytes: bytes } = retention;
  return [...periods, ...(bytes === undefined ? [] : [bytes ? `at most ${sizeText(bytes)}` : "no size limit"])].join(
    ", ",
  );
}

/**
 * Asks before a change that keeps jobs for less time or in less space than before. A period that is unknown counts as
 * a shorter one.
 */
async function confirmChange(session: Session, name: string, after: (own: Retention) => Retention): Promise<boolean> {
  if (session.yes || session.dryRun) return true;
  const [queues, defaults] = await Promise.all([ifAllowed(listQueues(session)), defaultRetention(session)]);
  const queue: Partial<Queue> | undefined = queues === undefined ? {} : queues.find((one) => one.name === name);
  if (queue === undefined) return true;
  const before = queue.retention ?? {};
  const losses = lossesOf(before, after(before), defaults);
  return losses === "" || (await session.confirm(`Delete ${losses} in queue ${name}?`));
}

function readRetention(flags: Flags): Retention {
  const retention: Retention = {};
  for (const state of states) {
    const text = flagValue(flags, state);
    if (text === undefined) continue;
    retention[`${state}_ms`] = parsePeriodMs(text);
    if (retention[`${state}_ms`] === undefined)
      throw usageFailure(`--${state} "${text}" is not a duration`, "for example 0s, 15m, 1h or 30d");
  }
  const size = flagValue(flags, "maxSize");
  if (size === undefined) return retention;
  retention.max_bytes = size === "none" ? 0 : parseSize(size);
  if (retention.max_bytes === undefined)
    throw usageFailure(`--max-size "${size}" is not a size`, "for example 500MB or 10GiB, or none to remove the limit");
  return retention;
}

const show: CommandSpec = {
  name: "show",
  args: "<queue>",
  summary: "show a queue's retention and how much disk space its jobs use",
  examples: ["corvo retention show emails.send"],
  async run(session, [name]) {
    const [response, defaults] = await Promise.all([
      session.client.call("getQueue", { name }),
      defaultRetention(session),
    ]);
    if (!response.body.created_at)
      throw new Failure(exitCodes.notFound, `queue "${name}" not found`, { hint: "list queues: corvo queue list" });
    const { retention = {}, text_index, unfinished_bytes = 0, finished_bytes = 0 } = response.body;
    const periods = states.map((state) => {
      const [ms, defaultMs] = [retention[`${state}_ms`], defaults[`${state}_ms`]];
      const byDefault = defaultMs === undefined ? "server default" : `${periodText(defaultMs)} (server default)`;
      return [`Keep ${state} jobs`, ms === undefined ? byDefault : periodText(ms)];
    });
    const rows = [
      ...periods,
      ["Size limit", retention.max_bytes ? sizeText(retention.max_bytes) : "none"],
      ["Text index", text_index ? "on" : "off"],
      ["Unfinished jobs", `${byteText(unfinished_bytes)} on disk`],
      ["Finished jobs", `${byteText(finished_bytes)} on disk`],
    ];
    printOne(session, response, name, () => session.lines(rows.map(([title, text]) => `${title}:`.padEnd(21) + text)));
  },
};

const set: CommandSpec = {
  name: "set",
  args: "<queue>",
  summary: "set how long a queue keeps its finished jobs, and how much disk space they may use",
  mutates: true,
  examples: [
    "corvo retention set emails.send --dead 30d",
    "corvo retention set emails.send --completed 1h --max-size 10GB --yes",
    "corvo retention set emails.send --max-size none",
  ],
  flags: [
    ...states.map((state) => ({
      flags: `--${state} <duration>`,
      description: `how long to keep ${state} jobs, for example 0s, 1h or 30d`,
    })),
    {
      flags: "--max-size <size>",
      description:
        "maximum disk space for the queue's finished jobs, such as 10GB, or 'none' for no limit. Above this size, the oldest completed jobs are deleted early, and dead ones last",
    },
    requestIdFlag,
  ],
  notes: [
    "Settings that you omit stay as they are. The change also applies to jobs that have already finished. If it shortens a period or lowers the size limit, you are asked to confirm, and scripts must pass --yes.",
  ],
  async run(session, [name], flags) {
    const retention = readRetention(flags);
    if (Object.keys(retention).length === 0)
      throw usageFailure(
        "pass at least one of --completed, --dead, --cancelled and --max-size",
        `corvo retention set ${name} --completed 1h`,
      );
    rejectWildcard(name);
    await guardQueueName(session, name, `corvo retention set ${name} …`);
    if (!(await confirmChange(session, name, (own) => ({ ...own, ...retention })))) return;
    const response = await session.client.call("setRetention", { name, ...retention, request_id: flags.requestId });
    session.printChange(response, name, `Retention of queue ${name}: ${retentionText(retention)}`);
  },
};

const reset: CommandSpec = {
  name: "reset",
  args: "<queue>",
  summary: "remove a queue's own retention settings, so that the server's defaults apply",
  mutates: true,
  examples: ["corvo retention reset emails.send"],
  flags: [requestIdFlag],
  notes: [
    "If a default is shorter than the queue's own period, you are asked to confirm, and scripts must pass --yes.",
  ],
  async run(session, [name], flags) {
    rejectWildcard(name);
    await guardQueueName(session, name, `corvo retention reset ${name}`);
    if (!(await confirmChange(session, name, () => ({})))) return;
    const response = await session.client.call("removeRetention", { name, request_id: flags.requestId });
    session.printChange(response, name, `Retention of queue ${name}: the server's defaults`);
  },
};

export const retentionGroup: CommandGroup = {
  name: "retention",
  summary: "show and set how long a queue keeps its finished jobs",
  subcommands: [show, set, reset],
};

export const textIndex: CommandSpec = {
  name: "set-text-index",
  args: "<queue> <setting>",
  usage: "[options] <queue> (on | off)",
  summary: "index the words in a queue's payloads, to make searches for text fast",
  mutates: true,
  examples: ["corvo queue set-text-index emails.send on", "corvo queue set-text-index emails.send off"],
  flags: [requestIdFlag],
  notes: [
    "Searches return the same jobs either way. Without the index, a search for text reads the payloads, which is slow for very large queues. With it, each job costs more CPU time and disk space. Existing jobs are indexed in the background.",
  ],
  async run(session, [name, given], flags) {
    const setting = parseChoice("the setting", given, ["on", "off"]);
    rejectWildcard(name);
    await guardQueueName(session, name, `corvo queue set-text-index ${name} ${setting}`);
    const request = { name, enabled: setting === "on", request_id: flags.requestId };
    session.printChange(
      await session.client.call("setTextIndex", request),
      name,
      `Queue ${name}: text index ${setting}`,
    );
  },
};
