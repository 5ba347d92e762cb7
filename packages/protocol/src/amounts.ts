// Formats durations, sizes and counts for people, in the same way in the server's messages and in the CLI.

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

const mib = 1024 ** 2;

/** Formats a size, for example as `300 KiB`, `1.9 MiB`, `12 MiB` or `1.5 GiB`. */
export function byteText(bytes: number): string {
  if (bytes < mib) return bytes < 1024 ? `${bytes} B` : `${Math.floor(bytes / 1024)} KiB`;
  if (bytes < 10 * mib) return `${Math.floor((10 * bytes) / mib) / 10} MiB`;
  return bytes < 1024 * mib ? `${Math.floor(bytes / mib)} MiB` : `${(bytes / 1024 / mib).toFixed(1)} GiB`;
}

/** Formats a count with its noun, like `1 job` or `2 jobs`. */
export function plural(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}
