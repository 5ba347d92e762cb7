// Formats durations, times, sizes and counts for people, and wraps help text to the width of the terminal.

/** Formats a duration with at most two units, for example `850ms`, `3m20s` or `4d`. */
export function shortDuration(ms: number): string {
  if (ms < 1000) return `${Math.round(ms)}ms`;
  if (ms < 10_000 && ms % 1000 >= 100) return `${(Math.floor(ms / 100) / 10).toFixed(1)}s`;
  const s = Math.floor(ms / 1000);
  if (s < 120) return `${s}s`;
  const m = Math.floor(s / 60);
  if (m < 10) return s % 60 ? `${m}m${s % 60}s` : `${m}m`;
  if (m < 120) return `${m}m`;
  const h = Math.floor(m / 60);
  if (h < 10) return m % 60 ? `${h}h${m % 60}m` : `${h}h`;
  if (h < 48) return `${h}h`;
  return `${Math.floor(h / 24)}d`;
}

/** Formats a time as its age, or like `in 5s` if it is in the future. An invalid time is returned unchanged. */
export function age(time: string, nowMs: number): string {
  const at = Date.parse(time);
  if (Number.isNaN(at)) return time;
  return at > nowMs + 500 ? `in ${shortDuration(at - nowMs)}` : shortDuration(Math.max(0, nowMs - at));
}

const mib = 1024 ** 2;

/** Formats a size, for example as `300 KiB`, `1.9 MiB`, `12 MiB` or `1.5 GiB`. */
export function byteText(bytes: number): string {
  if (bytes < mib) return bytes < 1024 ? `${bytes} B` : `${Math.floor(bytes / 1024)} KiB`;
  if (bytes < 10 * mib) return `${Math.floor((10 * bytes) / mib) / 10} MiB`;
  return bytes < 1024 * mib ? `${Math.floor(bytes / mib)} MiB` : `${(bytes / 1024 / mib).toFixed(1)} GiB`;
}

/** Formats a job's current and maximum attempts, like `2/3`. A `max_retries` of 0 also means one attempt. */
export function attempts(job: { attempt: number; max_retries: number }): string {
  return `${job.attempt}/${Math.max(1, job.max_retries)}`;
}

/** Formats a count with its noun, like `1 job` or `2 jobs`. */
export function plural(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}

/** Wraps words into lines of at most `width` columns. Longer words are not split. */
export function wrapWords(text: string, width: number): string[] {
  const lines = [""];
  for (const word of text.split(" ")) {
    const line = lines[lines.length - 1];
    if (line === "") lines[lines.length - 1] = word;
    else if (line.length + 1 + word.length <= width) lines[lines.length - 1] = `${line} ${word}`;
    else lines.push(word);
  }
  return lines;
}

/** Wraps paragraphs, which are separated by empty lines. */
export function wrapParagraphs(text: string, width: number): string {
  const paragraphs = text
    .split("\n\n")
    .map((paragraph) => wrapWords(paragraph.replaceAll("\n", " "), width).join("\n"));
  return paragraphs.join("\n\n");
}

/** Formats a share from 0 to 1 like `▓▓▓▓▓▓▓░░░ 66%`. */
export function progressBar(share: number): string {
  return `${"▓".repeat(Math.round(share * 10)).padEnd(10, "░")} ${Math.floor(share * 100)}%`;
}
