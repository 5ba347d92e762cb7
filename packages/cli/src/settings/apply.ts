// The work of `corvo apply`: it plans the changes, has them checked and confirmed, and then makes them one by one.

import type { Retention } from "@corvo/gen/corvo/rest-types.js";
import { exitCodes, Failure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { defaultRetention, lossesOf } from "../input/retention.js";
import { encodeObject, encodeValue } from "../text/json.js";
import { readSettings } from "./file.js";
import { targetOf } from "./kind.js";
import { type Change, plan, validate } from "./plan.js";

export async function applySettings(session: Session, path: string, prunes: boolean): Promise<number> {
  const sections = await readSettings(session.io, path);
  const target = await targetOf(session);
  const planned = await plan(sections, target);
  const changes = prunes ? [...planned.changes, ...planned.removals] : planned.changes;
  await validate(changes, target);

  const isForPeople = session.output === "table" || session.output === "wide";
  if (isForPeople) for (const change of changes) session.success(linesOf(session, change).join("\n"));
  if (!session.dryRun && changes.length > 0) {
    if (!(await confirm(session, changes))) return exitCodes.ok;
    await execute(session, changes);
  }

  if (!session.object(encodeObject({ changes: changes.map(summaryOf), dry_run: session.dryRun }))) {
    const count = counted(changes.length, "change");
    if (!isForPeople) session.lines(changes.map(({ name }) => name));
    else if (changes.length === 0) session.success(`No changes: namespace ${target.namespace} matches ${path}`);
    else if (session.dryRun) session.success(`Would make ${count} in namespace ${target.namespace} (dry run)`);
    else session.success(`Made ${count} in namespace ${target.namespace}`);
  }
  if (!prunes && planned.removals.length > 0)
    session.hint(
      `the server has ${counted(planned.removals.length, "setting")} that the file lacks: see --prune --dry-run`,
    );
  return session.dryRun && changes.length > 0 ? exitCodes.differs : exitCodes.ok;
}

const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? "" : "s"}`;

function linesOf({ colors }: Session, { action, kind, name, differences }: Change): string[] {
  const sign = { create: colors.green("+"), update: colors.yellow("~"), delete: colors.red("-") }[action];
  const shown = (value: unknown): string => (value === undefined ? "(default)" : encodeValue(value));
  const details = differences
    .filter(({ field }) => field !== "name")
    .map(
      ({ field, before, after }) => `    ${field}: ${action === "update" ? `${shown(before)} -> ` : ""}${shown(after)}`,
    );
  return [`${sign} ${kind.noun} ${name}`, ...details];
}

const summaryOf = ({ action, kind, name, differences }: Change) => ({
  action,
  section: kind.section,
  name,
  differences,
});

/** Only a shorter retention can delete jobs, so only that needs --yes in a script. */
async function confirm(session: Session, changes: readonly Change[]): Promise<boolean> {
  const ofRetention = changes.filter(({ before, after }) => before?.retention ?? after?.retention);
  const defaults = ofRetention.length > 0 ? await defaultRetention(session) : {};
  const losses: string[] = [];
  for (const { name, before, after } of ofRetention) {
    const lost = lossesOf((before?.retention ?? {}) as Retention, (after?.retention ?? {}) as Retention, defaults);
    const exists = lost !== "" && (await session.client.call("getQueue", { name })).body.created_at !== undefined;
    if (exists) losses.push(`${lost} in queue ${name}`);
  }
  if (losses.length > 0) return await session.confirm(`Delete ${losses.join(", and ")}?`);
  const removals = changes.filter(({ action }) => action === "delete").length;
  return removals === 0 || (await session.confirm(`Remove ${counted(removals, "setting")}?`, { inScripts: true }));
}

async function execute({ client }: Session, changes: readonly Change[]): Promise<void> {
  for (const [done, { kind, name, calls }] of changes.entries()) {
    try {
      for (const { method, request } of calls) await client.call(method, request as never, { ignoresWarning: true });
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      throw new Failure(error.exitCode, `${kind.noun} ${name}: ${error.message}`, {
        detail: [`  The first ${done} of ${counted(changes.length, "change")} have been made.`],
        hint: "run the command again, which makes only the changes that are missing",
      });
    }
  }
}
