// The relation of who waits for whom. A job waits for the earlier jobs of its sequence, for its unmet dependencies and for
// the children of its open calls. The relation is not stored: each feature lists its links in the hook `listWaits`. A cycle
// in it is a deadlock, so a command that adds a link first searches for a way back.

import { listedMax } from "./reasons.js";
import { canAccess } from "./resolve.js";
import type { State } from "./state.js";

/** Says that a job cannot finish before another job has. */
export interface WaitLink {
  readonly kind: "sequence" | "dependency" | "call";
  /** The ID of the other job. */
  readonly id: string;
  /** The row of the other job, or -1 if it has finished and would have to be retried. */
  readonly row: number;
  /** Whether the link is holding the job up now. A parent can still be running, for example. */
  readonly isBlocking: boolean;
}

/** Following a link counts as this many written bytes, so that `writtenBytesMax` limits the searches of a command. */
const workOfLink = 256;
/** `listWaits` adds this much to `s.work.archivedBytes` for each row that it reads. */
export const workOfSkippedRow = 32;

/** A command follows about this many links for one job. If it has found no cycle by then, it accepts the new link. */
const checkedLinksMax = 10_000;
/** Each start of a search may follow this many more, so that a job with thousands of calls gets all of them checked. */
const linksOfStart = 8;

export function linksOf(s: State, row: number): WaitLink[] {
  const links: WaitLink[] = [];
  s.hooks.listWaits.each(s.jobs.flags(row), s, row, links);
  return links;
}

/** Decides whether a search has arrived. `isOnPath` says that the link leads back to a job that the search came from. */
type Goal = (link: WaitLink, isOnPath: boolean) => boolean;

/** A depth-first search with a limit on its work. It visits each job once, even if it is started several times. */
export class WaitSearch {
  /** For each visited job, the link that leads on to the goal, or undefined if none does. */
  readonly #next = new Map<string, WaitLink | undefined>();
  readonly #arrivals = new Set<WaitLink>();
  #workLeft: number;

  constructor(
    private readonly s: State,
    private readonly isGoal: Goal,
    linksMax = checkedLinksMax,
  ) {
    this.#workLeft = linksMax * workOfLink;
  }

  /** Returns the links from one of `starts` to the goal, or undefined if there is no such path or the work is spent. */
  find(starts: WaitLink[]): WaitLink[] | undefined {
    const { work } = this.s;
    const workMax = work.archivedBytes + this.#workLeft + linksOfStart * workOfLink;
    const path = this.#walk(starts, workMax);
    this.#workLeft = workMax - work.archivedBytes;
    return path;
  }

  #walk(starts: WaitLink[], workMax: number): WaitLink[] | undefined {
    const { s } = this;
    const path: WaitLink[] = [];
    const onPath = new Set<string>();
    const untried = [starts.values()];
    while (untried.length > 0 && s.work.archivedBytes < workMax) {
      const link: WaitLink | undefined = untried.at(-1)!.next().value;
      if (link === undefined) {
        untried.pop();
        onPath.delete(path.pop()?.id ?? "");
        continue;
      }
      s.work.archivedBytes += workOfLink;
      if (this.isGoal(link, onPath.has(link.id))) this.#arrivals.add(link);
      if (this.#arrivals.has(link) || this.#next.get(link.id) !== undefined) return this.#complete([...path, link]);
      if (link.row === -1 || this.#next.has(link.id)) continue;
      this.#next.set(link.id, undefined);
      path.push(link);
      onPath.add(link.id);
      untried.push(linksOf(s, link.row).values());
    }
    return undefined;
  }

  /** Remembers a path, and appends the rest of it if it has only reached a path that was found earlier. */
  #complete(path: WaitLink[]): WaitLink[] {
    for (let i = 1; i < path.length; i++) this.#next.set(path[i - 1].id, path[i]);
    for (let last = path.at(-1)!; !this.#arrivals.has(last); this.s.work.archivedBytes += workOfSkippedRow)
      path.push((last = this.#next.get(last.id)!));
    return path;
  }
}

const verbs = { sequence: "is in a sequence behind", dependency: "depends on", call: "has called" };

/** Describes a cycle that starts and ends at the job `id`. It does not name the jobs that the caller cannot access. */
export function describeCycle(s: State, id: string, cycle: WaitLink[]): string {
  const name = (link: WaitLink): string => (link.id === id || isAccessible(s, link) ? `job ${link.id}` : "another job");
  const parts = cycle.slice(0, listedMax).map((link) => `${verbs[link.kind]} ${name(link)}`);
  if (cycle.length > listedMax) parts.push(`waits for job ${id} through other jobs`);
  return `job ${id} ${parts.join(", which ")}`;
}

export function isAccessible(s: State, { row }: WaitLink): boolean {
  return row !== -1 && canAccess(s.tenant, s.queueOfJob(row));
}
