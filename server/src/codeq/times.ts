/**
 * Formats the second of a time, and remembers the last one. Tasks that follow each other mostly have the same, and `Date` takes
 * longer than the rest of a task.
 */
function secondFormat(end: string): (ms: number) => string {
  let last = Number.NaN;
  let text = "";
  return (ms) => {
    const second = Math.floor(ms / 1000);
    if (second !== last) text = new Date(ms).toISOString().replace(/\.\d+Z$/, end);
    last = second;
    return text;
  };
}

/** RFC 3339 without a fraction. */
export const wholeSeconds = secondFormat("Z");

/** Works like `toISOString`, for times since 1970. Each kind of time needs a format of its own to be fast. */
export function timeFormat(): (ms: number) => string {
  const secondOf = secondFormat(".");
  return (ms) => secondOf(ms) + fractions[Math.floor(ms) % 1000];
}

const fractions = Array.from({ length: 1000 }, (_, ms) => `${String(ms).padStart(3, "0")}Z`);
