// Parses search conditions that people type, such as `age>1d`, into a job filter. This is the entry point
// `@corvo/sdk/where`, which also has other helpers that the CLI and the dashboard share. The published package leaves it out.
import { parseDurationMs, parsePeriodMs, periodText } from "./core/duration.js";
import { closest } from "./core/similar.js";

export { retentionLosses } from "./core/retention-losses.js";
export { flagWords, remedyCommand, shellQuoted } from "./core/shell.js";
export { parseSize, sizeText } from "./core/size.js";
export { closest, parseDurationMs, parsePeriodMs, periodText };

/** An invalid search condition. `message` says what is wrong, and `hint` says what to write instead. */
export class WhereError extends Error {
  constructor(
    message: string,
    readonly hint = "",
  ) {
    super(message);
    this.name = "WhereError";
  }
}

const states = [
  "pending",
  "active",
  "held",
  "completed",
  "retrying",
  "dead",
  "cancelled",
  "scheduled",
  "waiting",
  "rolling_back",
  "parked",
];
const priorities = ["critical", "high", "normal", "low", ..."3456789"];
const waitKinds = ["signal", "sleep", "question", "child", "race", "attempt"];
const holdKinds = [
  "operator",
  "handler",
  "policy",
  "max_iterations",
  "max_cost",
  "budget",
  "job_budget",
  "reservation",
  "unknown_limit",
  "failed_sequence",
  "question",
  "rejected",
  "imported",
  "undeleted",
];

/** A condition: name, operator and value. */
export interface Term {
  name: string;
  sign: string;
  value: string;
  /** True if the value was in quotes, where `*` is not a wildcard. */
  isQuoted: boolean;
  /** The condition's original text. */
  text: string;
}

/** Names of conditions. `tag.` and `payload.` need a key or a path. */
const names = [
  "queue",
  "state",
  "hold",
  "step",
  "waiting_for",
  "waiting",
  "priority",
  "id",
  "key",
  "idempotency",
  "batch",
  "chain",
  "parent",
  "worker",
  "error_group",
  "error_message",
  "group",
  "sequence",
  "limit",
  "limit_key",
  "agent",
  "attempt",
  "age",
  "error",
  "payload",
] as const;
const plain: Readonly<Record<string, string>> = {
  id: "job_id_prefix",
  step: "waiting_step",
  key: "unique_key",
  idempotency: "idempotency_key",
  batch: "batch_id",
  chain: "chain_id",
  parent: "parent_id",
  worker: "worker_id",
  error_group: "error_group",
  error_message: "error_message",
  group: "group",
  sequence: "sequence",
  limit: "limit_name",
  limit_key: "limit_key",
};
const example = `state:dead tag.tenant:acme attempt>=3 age>1h error~"timed out"`;

/**
 * Converts a query such as `state:dead tag.tenant:acme age>1d` to a filter with the REST API's field names. The CLI's
 * `--where` and the dashboard both use it. Throws a `WhereError` if the query is invalid.
 */
export function whereFilter(given: string, nowMs: number): Record<string, unknown> {
  const filter: Record<string, unknown> = {};
  const set = (name: string, value: unknown, term: Term): void => {
    if (filter[name] !== undefined)
      throw new WhereError(
        `there are two conditions for ${term.name}`,
        term.name === "state" ? "separate several states with commas: state:dead,held" : "remove one of them",
      );
    filter[name] = value;
  };
  for (const term of termsOf(given)) addTerm(term, nowMs, filter, (name, value) => set(name, value, term));
  return filter;
}

function addTerm(
  term: Term,
  nowMs: number,
  filter: Record<string, unknown>,
  set: (name: string, value: unknown) => void,
): void {
  const { name, sign, value } = term;
  // A tag, a payload field or a limit's key can be empty. The server ignores every other condition that is empty.
  if (value === "" && !name.includes(".") && name !== "limit_key")
    throw new WhereError(`${name} is empty, which would match every job`, "give it a value, or remove the condition");
  if (name.startsWith("tag.")) {
    needSign(term, ":");
    const tags = (filter.tags ?? {}) as Record<string, string>;
    const key = name.slice("tag.".length);
    // The server rejects this key, because older versions of protobuf-es drop it, which would widen the filter.
    if (key === "__proto__") throw new WhereError(`you cannot filter jobs by ${name}`);
    if (Object.hasOwn(tags, key)) throw new WhereError(`there are two conditions for ${name}`, "remove one of them");
    filter.tags = { ...tags, [key]: value };
  } else if (name.startsWith("payload."))
    set("payload_jq", `.${name.slice("payload.".length)} ${sign === ":" ? "==" : sign} ${literal(value)}`);
  else if (name === "payload" || name === "error") {
    needSign(term, "~");
    set(`${name}_contains`, value);
  } else if (name === "attempt") attempts(term, set);
  else if (name === "age") age(term, nowMs, "created", set);
  else if (name === "waiting") age(term, nowMs, "waiting_since", set);
  else if (name === "state") {
    needSign(term, ":");
    set(
      "state",
      value.split(",").map((state) => knownWord("state", state, states)),
    );
  } else if (name === "hold") {
    needSign(term, ":");
    set(
      "hold_kind",
      value.split(",").map((kind) => knownWord("kind of hold", kind, holdKinds)),
    );
  } else if (name === "waiting_for") {
    needSign(term, ":");
    set(
      "waiting_for",
      value.split(",").map((kind) => knownWord("kind of wait", kind, waitKinds)),
    );
  } else if (name === "agent") {
    needSign(term, ":");
    if (value !== "true") throw new WhereError(`agent:${value} is not supported`, "use agent:true to find agent jobs");
    set("agent", true);
  } else if (name === "priority") {
    needSign(term, ":");
    set("priority", knownWord("priority", value, priorities));
  } else if (name === "queue") {
    needSign(term, ":");
    queue(term, set);
  } else if (Object.hasOwn(plain, name)) {
    needSign(term, ":");
    set(plain[name], value);
  } else {
    const meant = closest(name, names);
    throw new WhereError(
      `unknown search field "${name}"`,
      `${meant ? `did you mean ${meant}? ` : ""}Use one of: ${names.join(", ")}, tag.KEY, payload.PATH`,
    );
  }
}

function needSign({ name, sign, value }: Term, wanted: string): void {
  if (sign !== wanted)
    throw new WhereError(`${name} needs the operator "${wanted}", not "${sign}"`, `write ${name}${wanted}${value}`);
}

function queue({ value, isQuoted }: Term, set: (name: string, value: unknown) => void): void {
  if (isQuoted || !value.includes("*")) set("queue", value);
  else if (value.indexOf("*") === value.length - 1) set("queue_prefix", value.slice(0, -1));
  else
    throw new WhereError(
      `the wildcard * is allowed only at the end of "${value}"`,
      `write a prefix such as queue:emails.*, or put a name that contains * in quotes`,
    );
}

function attempts({ name, sign, value }: Term, set: (name: string, value: unknown) => void): void {
  const n = Number(value);
  if (!/^\d{1,7}$/.test(value)) throw new WhereError(`${name}${sign}${value} needs a number`);
  if (sign !== "<" && sign !== "<=") set("attempt_min", sign === ">" ? n + 1 : n);
  if (sign === "<" && n === 0) throw new WhereError("attempt<0 cannot match any job");
  if (sign !== ">" && sign !== ">=") set("attempt_max", sign === "<" ? n - 1 : n);
}

/** `age>1d`: the time `field` is more than a day ago. Days are valid here, because the server does not parse this text. */
function age(
  { name, sign, value }: Term,
  nowMs: number,
  field: string,
  set: (name: string, value: unknown) => void,
): void {
  const days = /^(\d+)d$/.exec(value);
  const ms = days ? Number(days[1]) * 86_400_000 : parseDurationMs(value);
  if (ms === undefined)
    throw new WhereError(`${name}${sign}${value} needs a duration`, `for example ${name}>10m, ${name}<2h, ${name}>7d`);
  if (sign === ":") throw new WhereError(`${name} needs the operator < or >`, `write ${name}>${value}`);
  set(sign.startsWith(">") ? `${field}_before` : `${field}_after`, new Date(nowMs - ms).toISOString());
}

/** The value for a comparison with the payload: JSON, otherwise text. */
function literal(value: string): string {
  return /^(-?\d+(\.\d+)?([eE][+-]?\d+)?|true|false|null)$/.test(value) ? value : JSON.stringify(value);
}

/** Splits a text into its conditions. Throws a WhereError. */
export function termsOf(given: string): Term[] {
  const pattern = /\s*([A-Za-z_][^\s:~<>="]*)(>=|<=|[:~<>])(?:"((?:[^"\\]|\\.)*)"|([^\s"]+))(?=\s|$)/y;
  const terms: Term[] = [];
  while (pattern.lastIndex < given.trimEnd().length) {
    const at = pattern.lastIndex;
    const match = pattern.exec(given);
    if (!match) throw new WhereError(`"${given.slice(at).trim()}" is not a condition`, `for example ${example}`);
    terms.push({
      name: match[1],
      sign: match[2],
      value: match[3]?.replace(/\\(.)/g, "$1") ?? match[4],
      isQuoted: match[3] !== undefined,
      text: match[0].trim(),
    });
  }
  if (terms.length === 0)
    throw new WhereError("the search query is empty; add at least one condition", `for example ${example}`);
  return terms;
}

/** Returns a known word, ignoring case. */
function knownWord(what: string, given: string, words: readonly string[]): string {
  const word = given.trim().toLowerCase();
  if (words.includes(word)) return word;
  const meant = closest(word, words);
  const choices = `Use one of: ${words.join(", ")}`;
  throw new WhereError(`unknown ${what} "${given}"`, meant ? `did you mean ${meant}? ${choices}` : choices);
}

export { matchesPattern, shortQueueList } from "./core/queue-pattern.js";
