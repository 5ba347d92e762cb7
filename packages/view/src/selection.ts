// The jobs that a bulk filter has selected. A filter that needs a scan finds them in several parts.

/** The matching jobs at the time of the search. */
export interface Selection {
  /** The log index that the search index had reached when the search began. */
  index: number;
  /** The jobs' sequences, oldest first. The next two arrays have the same order. */
  seqs: Float64Array;
  created: Float64Array;
  states: Uint8Array;
  /** The number of jobs for each queue, state and kind of first hold, the largest first. */
  groups: [queue: string, state: number, count: number, holdKind: string][];
  /** Whether there are more matching jobs than these. */
  cut: boolean;
  /** The jobs that the filter could not test, because their payloads are damaged. */
  damagedJobIds?: string[];
  /** Whether the filter could not test some jobs, because their payloads are encoded. */
  skippedEncoded?: boolean;
  /** If the search has stopped early, it continues with the jobs before this sequence. */
  continuesBefore?: number;
}

/** A response names at most this many damaged jobs. */
export const damagedJobsMax = 100;

/** The columns of a `SelectedRow`. */
export const selectedColumns = "j.seq, j.created, j.queue, j.state, j.hold_kind";

export type SelectedRow = [seq: number, created: number, queue: number, state: number, holdKind: string | null];

/** Makes a selection from up to `max` rows in any order. */
export function selectionOf(
  index: number,
  rows: SelectedRow[],
  max: number,
  queueNames: ReadonlyMap<number, string>,
): Selection {
  const cut = rows.length > max;
  if (cut) rows.length = max;
  if (rows.some((row, i) => i > 0 && row[0] < rows[i - 1][0])) rows.sort((a, b) => a[0] - b[0]);
  const groups = new Map<number | string, Selection["groups"][number]>();
  for (const [, , queue, state, holdKind] of rows) {
    // Most jobs get a numeric key, which is much faster.
    const key = holdKind ? `${queue} ${holdKind}` : queue * 16 + state;
    const group = groups.get(key);
    if (group) group[2]++;
    else groups.set(key, [queueNames.get(queue) ?? "", state, 1, holdKind ?? ""]);
  }
  return {
    index,
    seqs: Float64Array.from(rows, (row) => row[0]),
    created: Float64Array.from(rows, (row) => row[1]),
    states: Uint8Array.from(rows, (row) => row[3]),
    groups: largestFirst(groups.values()),
    cut,
  };
}

/** Joins the parts of a selection, which start with the newest jobs. */
export function joinedSelection(parts: readonly Selection[]): Selection {
  if (parts.length === 1) return parts[0];
  const jobs = parts.reduce((sum, part) => sum + part.seqs.length, 0);
  const all = { seqs: new Float64Array(jobs), created: new Float64Array(jobs), states: new Uint8Array(jobs) };
  const groups = new Map<string, Selection["groups"][number]>();
  let at = jobs;
  for (const part of parts) {
    at -= part.seqs.length;
    for (const name of ["seqs", "created", "states"] as const) all[name].set(part[name], at);
    for (const [queue, state, count, holdKind] of part.groups) {
      const key = `${state} ${holdKind} ${queue}`;
      groups.set(key, [queue, state, count + (groups.get(key)?.[2] ?? 0), holdKind]);
    }
  }
  const damagedJobIds = parts.flatMap((part) => part.damagedJobIds ?? []).slice(0, damagedJobsMax);
  return {
    ...all,
    damagedJobIds,
    skippedEncoded: parts.some((part) => part.skippedEncoded),
    index: parts[0].index,
    groups: largestFirst(groups.values()),
    cut: parts.some(({ cut }) => cut),
  };
}

function largestFirst(groups: Iterable<Selection["groups"][number]>): Selection["groups"] {
  return [...groups].sort((a, b) => b[2] - a[2]);
}
