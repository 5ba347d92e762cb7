// `corvo seed` fills a server with the sample data defined in ../seed.

import { type CommandGroup, type CommandSpec, flagValue } from "../core/command.js";
import { usageFailure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { type Ids, Seeder } from "../seed/seeder.js";
import { steps } from "../seed/steps.js";

const demo: CommandSpec = {
  name: "demo",
  summary: "add sample jobs in every state, and examples of the other features",
  mutatesWithoutDryRun: true,
  examples: ["corvo seed demo", "corvo seed demo --count 200"],
  flags: [{ flags: "--count <n>", description: "number of regular jobs to add (default: 48)" }],
  notes: [
    "Do not run this in production, because it also creates budgets, limits and approval policies. Features that the server does not support are skipped and reported.",
  ],
  async run(session, _args, flags) {
    const count = flagValue(flags, "count") ?? "48";
    if (!/^[1-9][0-9]{0,5}$/.test(count)) throw usageFailure(`--count "${count}" must be an integer from 1 to 999999`);
    const ids = await seedDemo(session, Number(count));
    const all = Object.values(ids).flat();
    if (session.object(ids)) return;
    if (session.output === "name") session.lines(all);
    else {
      for (const [name, some] of Object.entries(ids))
        session.line(
          `${name.padEnd(12)}${some.length > 4 ? `${some.length} jobs` : some.join("  ") || (noJobs.has(name) ? "made" : "–")}`,
        );
      if (session.io.stdoutIsTty) session.hint("next: corvo status   ·   corvo search --state dead");
    }
  },
};

/** The steps that create objects other than jobs. */
const noJobs: ReadonlySet<string> = new Set(["budgets", "schedules", "settings"]);

export async function seedDemo(session: Session, count: number): Promise<Ids> {
  const seeder = new Seeder(session);
  const ids: Ids = {};
  for (const [name, step] of Object.entries(steps)) ids[name] = await step(seeder, count);
  return ids;
}

export const seedGroup: CommandGroup = {
  name: "seed",
  summary: "fill a server with sample data",
  subcommands: [demo],
};
