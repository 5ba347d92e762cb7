// Parses search conditions that people type, such as `age>1d`, into a job filter. This is the entry point
// `@corvo/sdk/where`, which also has other helpers that the CLI and the dashboard share. The published package leaves it out.
import { parseDurationMs, parsePeriodMs, periodText } from "./core/duration.js";
import { closest } from "./core/similar.js";
import { payloadCondition } from "./where/payload.js";
import { type Term, termsOf, unquoted, WhereError } from "./where/terms.js";
import { ageBound, timeBound } from "./where/times.js";

export { retentionLosses } from "./core/retention-losses.js";
export { flagWords, remedyCommand, shellQuoted } from "./core/shell.js";
export { parseSize, sizeText } from "./core/size.js";
export { startsWithCondition } from "./where/terms.js";
export { closest, parseDurationMs, parsePeriodMs, periodText, type Term, termsOf, unquoted, WhereError };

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

const times = ["created", "started", "completed", "scheduled"];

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
  ...times,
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
  const { name, value } = term;
  // A tag, a payload field or a limit's key can be empty. The server ignores every other condition that is empty.
  if (value === "" && !name.includes(".") && name !== "limit_key")
    throw new WhereError(`${name} is empty, which would match every job`, "give it a value, or remove the condition");
  if (name.startsWith("tag.")) {
    needSign(term, ":");
    const tags = (filter.tags ?? {}) as Record<string, string>;
    const key = unquoted(name.slice("tag.".length));
    // The server rejects this key, because older versions of protobuf-es drop it, which would widen the filter.
    if (key === "__proto__") throw new WhereError(`you cannot filter jobs by ${name}`);
    if (Object.hasOwn(tags, key)) throw new WhereError(`there are two conditions for ${name}`, "remove one of them");
    filter.tags = { ...tags, [key]: value };
  } else if (name.startsWith("payload.")) set("payload_jq", payloadCondition(term));
  else if (name === "payload" || name === "error") {
    needSign(term, "~");
    set(`${name}_contains`, value);
  } else if (name === "attempt") attempts(term, set);
  else if (name === "age") set(...ageBound(term, nowMs, "created"));
  else if (name === "waiting") set(...ageBound(term, nowMs, "waiting_since"));
  else if (times.includes(name)) set(...timeBound(term));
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

/** Returns a known word, ignoring case. */
function knownWord(what: string, given: string, words: readonly string[]): string {
  const word = given.trim().toLowerCase();
  if (words.includes(word)) return word;
  const meant = closest(word, words);
  const choices = `Use one of: ${words.join(", ")}`;
  throw new WhereError(`unknown ${what} "${given}"`, meant ? `did you mean ${meant}? ${choices}` : choices);
}

export { matchesPattern, shortQueueList } from "./core/queue-pattern.js";
