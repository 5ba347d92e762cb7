// Writes command lines that people paste into a shell. Producers choose names and operators run the commands, so a name
// must never be able to run code.

/** Quotes an argument for POSIX shells and fish, if it needs quotes. */
export function shellQuoted(text: string): string {
  // fish expands `%self`, zsh `=name`.
  if (/^(?![%=])[\w.:/@%+=,-]+$/.test(text)) return text;
  // A terminal takes pasted control characters for keys, also between quotes. fish refuses this form, and runs nothing.
  if (/(?!\n)\p{Cc}/u.test(text)) return `$'${text.replace(/[\p{Cc}'\\]/gu, octal)}'`;
  // Between single quotes, fish takes a backslash before a quote or a backslash for an escape. So these stand outside.
  return `'${text.replace(/'|\\(?=['\\]|$)/g, "'\\$&'")}'`;
}

function octal(character: string): string {
  return Array.from(new TextEncoder().encode(character), (byte) => `\\${byte.toString(8).padStart(3, "0")}`).join("");
}

/** The fields of `corvo.v1.Remedy`, with the action as the REST API names it. */
interface Remedy {
  action?: string;
  jobId?: string;
  name?: string;
  key?: string;
  value?: number | bigint;
  namespace?: string;
}

/**
 * Returns the command that applies a remedy. It is empty if only a newer version knows the action, or if a terminal
 * cannot show one of its arguments.
 */
export function remedyCommand({ action = "", jobId = "", name = "", key, value, namespace }: Remedy): string {
  // Without the flag, these commands reject a limit that also has other keys.
  const anyKey = key ? { key } : { "key=": true };
  const commands: Record<string, [command: string, args: string[], flags?: Record<string, unknown>]> = {
    retry: ["retry", [jobId]],
    cancel: ["cancel", [jobId]],
    cancel_by_force: ["cancel", [jobId], { force: true }],
    cancel_and_undo: ["cancel", [jobId], { "undo-anyway": true }],
    approve: ["approve", [jobId], { "hold-id": name }],
    signal: ["job signal", [jobId, name]],
    explain: ["explain", [jobId]],
    list_steps: ["job steps", [jobId]],
    list_budgets: ["budget list", []],
    resume_queue: ["queue resume", [name]],
    resume_queues: ["queue resume", [], { pattern: name }],
    set_queue_concurrency: ["queue set-concurrency", [name, String(value)]],
    resume_limit: ["limit resume", [name], { key }],
    probe_limit: ["limit probe", [name], anyKey],
    reset_limit: ["limit reset", [name], anyKey],
    set_limit_concurrency: ["limit set", [name], { key, concurrency: value }],
    set_limit_rate: ["limit set", [name], { key, rate: value }],
  };
  if (!Object.hasOwn(commands, action)) return "";
  const [command, args, flags] = commands[action];
  const options = Object.entries({ ...flags, namespace }).flatMap(([flag, given]) => flagWords(`--${flag}`, given));
  const words = args.some((word) => word.startsWith("-")) ? [...options, "--", ...args] : [...args, ...options];
  return words.some((word) => /\p{Cc}/u.test(word)) ? "" : ["corvo", command, ...words.map(shellQuoted)].join(" ");
}

/** Returns a flag with its value, the flag alone for `true`, and nothing if there is no value. */
export function flagWords(flag: string, value: unknown): string[] {
  if (value === undefined || value === "" || value === false) return [];
  if (value === true) return [flag];
  return String(value).startsWith("-") ? [`${flag}=${value}`] : [flag, String(value)];
}
