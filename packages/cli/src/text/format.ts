// Formats durations, times, sizes and counts for people, and wraps help text to the width of the terminal.
import { byteText, plural, shortDuration } from "@corvo/protocol/amounts";

export { byteText, plural, shortDuration };

/** Formats a time as its age, or like `in 5s` if it is in the future. An invalid time is returned unchanged. */
export function age(time: string, nowMs: number): string {
  const at = Date.parse(time);
  if (Number.isNaN(at)) return time;
  return at > nowMs + 500 ? `in ${shortDuration(at - nowMs)}` : shortDuration(Math.max(0, nowMs - at));
}

/**
 * Formats a job's current and maximum attempts, like `2/3`. A `max_retries` of 0 also means one attempt. The maximum is
 * left out once the job has passed it, which steps and circuit breakers allow, and if it is as good as none.
 */
export function attempts(job: { attempt: number; max_retries: number }): string {
  const max = Math.max(1, job.max_retries);
  return job.attempt > max || max >= 100_000 ? String(job.attempt) : `${job.attempt}/${max}`;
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
