// Compares a file's settings with the server's, and lists the changes that would make them equal. It changes nothing.

import { isDeepStrictEqual } from "node:util";
import { exitCodes, Failure, usageFailure } from "../core/failure.js";
import { invalidSettings, type Section, type Wanted } from "./file.js";
import { type Call, type Entry, isOwnName, type Kind, type Stored, type Target } from "./kind.js";
import { normalized } from "./values.js";

export interface Difference {
  field: string;
  before: unknown;
  after: unknown;
}

export interface Change {
  action: "create" | "update" | "delete";
  kind: Kind;
  name: string;
  differences: readonly Difference[];
  calls: readonly Call[];
  /** The setting on the server, and in the file. */
  before?: Entry;
  after?: Entry;
  /** The file and line that ask for the change. Pruning has none. */
  place?: string;
}

export interface Plan {
  changes: readonly Change[];
  /** The changes that pruning adds. */
  removals: readonly Change[];
}

/** Returns the server's settings of one kind. Something that has only a name and defaults is no setting. */
export async function storedSettings(kind: Kind, target: Target): Promise<Stored[]> {
  const all = (await kind.list(target)).map((stored) => ({ ...stored, entry: normalized(kind, stored.entry) }));
  return all.filter((stored) => kind.removal(stored).length > 0);
}

export async function plan(sections: readonly Section[], target: Target): Promise<Plan> {
  const changes: Change[] = [];
  const removals: Change[] = [];
  const mistakes = new Mistakes();
  for (const { kind, wanted } of sections) {
    const all = await storedSettings(kind, target);
    const unclaimed = new Map(all.map((stored) => [stored.id ?? kind.nameOf(stored.entry), stored]));
    for (const one of wanted) {
      const name = kind.nameOf(one.entry);
      await mistakes.collect(`${one.place}: ${kind.noun} ${name}`, async () => {
        const stored = kind.find ? kind.find(one.entry, [...unclaimed.values()], target) : unclaimed.get(name);
        unclaimed.delete(stored?.id ?? name);
        const change = await changeOf(kind, one, stored, target);
        if (change.differences.length > 0 && change.calls.length > 0) changes.push(change);
      });
    }
    const unwanted = [...unclaimed].filter(([, { foreign }]) => foreign === undefined);
    removals.unshift(...unwanted.map(([name, stored]) => removalOf(kind, name, stored)));
  }
  mistakes.reject();
  return { changes, removals };
}

async function changeOf(kind: Kind, wanted: Wanted, stored: Stored | undefined, target: Target): Promise<Change> {
  const { entry: after, place } = wanted;
  if (stored?.foreign) throw usageFailure(`a file cannot change it, because ${stored.foreign}`);
  if (!isOwnName(String(after.name)))
    throw usageFailure('a name cannot have "::". Choose the namespace with --namespace');
  const before = (stored && (await kind.restate?.(stored, after, target))) ?? stored?.entry;
  const differences = kind.fields
    .filter(({ name }) => name !== kind.operatorsField || after[name] !== undefined)
    .flatMap(({ name }) => differencesOf(name, before?.[name], after[name]));
  const calls = kind.change(after, stored, target);
  return {
    action: stored ? "update" : "create",
    kind,
    name: kind.nameOf(after),
    differences,
    calls,
    before,
    after,
    place,
  };
}

function removalOf(kind: Kind, name: string, stored: Stored): Change {
  return { action: "delete", kind, name, differences: [], calls: kind.removal(stored), before: stored.entry };
}

/** Looks one level into an object, such as a schedule's job, so that only its changed fields are shown. */
function differencesOf(field: string, before: unknown, after: unknown): Difference[] {
  const isObject = (value: unknown): boolean => value === undefined || (value as object).constructor === Object;
  const parts = (value: unknown = {}) => value as Entry;
  const pairs =
    isObject(before) && isObject(after)
      ? Object.keys({ ...parts(after), ...parts(before) }).map((key) => ({
          field: `${field}.${key}`,
          before: parts(before)[key],
          after: parts(after)[key],
        }))
      : [{ field, before, after }];
  return pairs.filter((pair) => !isDeepStrictEqual(pair.before, pair.after));
}

/** Has the server check every call in a dry run, so that a file with a mistake changes nothing. */
export async function validate(changes: readonly Change[], { client }: Target): Promise<void> {
  const mistakes = new Mistakes();
  for (const { kind, name, calls, place } of changes)
    await mistakes.collect(`${place ?? "--prune"}: ${kind.noun} ${name}`, async () => {
      for (const { method, request } of calls) await client.call(method, { ...request, validate_only: true } as never);
    });
  mistakes.reject();
}

/** Gathers the failures of several entries, so that one run reports them all. */
class Mistakes {
  private readonly lines: string[] = [];
  private exitCode = 0;

  async collect(subject: string, check: () => Promise<void>): Promise<void> {
    try {
      await check();
    } catch (error) {
      if (!(error instanceof Failure) || error.exitCode === exitCodes.unreachable) throw error;
      this.lines.push(`${subject}: ${error.message}`);
      this.exitCode ||= error.exitCode;
    }
  }

  reject(): void {
    if (this.lines.length > 0) throw invalidSettings(this.lines, this.exitCode);
  }
}
