// Translates conditions on ages and times, such as `age>1d` and `created>=2026-05-01T09:30Z`, to a filter's fields.
import { parseDurationMs } from "../core/duration.js";
import { type Term, WhereError } from "./terms.js";

type Bound = [field: string, time: string];

const timePattern = /^(\d{4}-\d\d-\d\d)(?:T(\d\d:\d\d(?::\d\d(?:\.\d{1,3})?)?)(Z|[+-]\d\d:\d\d)?)?$/;

/** The range of the API's timestamps. */
const earliestMs = Date.parse("0001-01-01T00:00:00Z");
const latestMs = Date.parse("9999-12-31T23:59:59Z");

/** `age>1d`: the time `field` is more than a day ago. Days are valid here, because the server does not parse this text. */
export function ageBound(term: Term, nowMs: number, field: string): Bound {
  const { name, sign, value } = term;
  const days = /^(\d+)d$/.exec(value);
  const ms = days ? Number(days[1]) * 86_400_000 : parseDurationMs(value);
  if (ms === undefined)
    throw new WhereError(`${name}${sign}${value} needs a duration`, `for example ${name}>10m, ${name}<2h, ${name}>7d`);
  if (!/[<>]/.test(sign)) throw new WhereError(`${name} needs the operator < or >`, `write ${name}>${value}`);
  return [sign.startsWith(">") ? `${field}_before` : `${field}_after`, timestamp(term, nowMs - ms)];
}

/** `created>=2026-05-01T09:30Z`. The API's bounds are exclusive, so an inclusive one moves by a millisecond. */
export function timeBound(term: Term): Bound {
  const { name, sign, value } = term;
  if (!/[<>]/.test(sign)) throw new WhereError(`${name} needs the operator <, <=, > or >=`, `write ${name}>=${value}`);
  const margin = sign.endsWith("=") ? 1 : 0;
  return sign.startsWith(">")
    ? [`${name}_after`, timestamp(term, parseTimeMs(term) - margin)]
    : [`${name}_before`, timestamp(term, parseTimeMs(term) + margin)];
}

/** A time must have a zone, because a query is passed on to people and machines in other zones. */
function parseTimeMs({ name, sign, value }: Term): number {
  const [, date, time = "00:00", zone] = timePattern.exec(value) ?? [];
  const ms = Date.parse(`${date}T${time}${zone ?? "Z"}`);
  // JavaScript takes 30 February for a day in March.
  if (date === undefined || Number.isNaN(ms) || !new Date(date).toISOString().startsWith(date))
    throw new WhereError(
      `"${value}" is not a time`,
      `for example ${name}${sign}2026-05-01T09:30Z or ${name}${sign}2026-05-01T11:30+02:00`,
    );
  if (zone === undefined) {
    const condition = `${name}${sign}${date}T${time}`;
    throw new WhereError(
      `${name}${sign}${value} needs a time zone`,
      `write ${condition}Z for UTC, or add an offset as in ${condition}+02:00`,
    );
  }
  return ms;
}

function timestamp({ text }: Term, ms: number): string {
  if (ms < earliestMs || ms > latestMs) throw new WhereError(`${text} is out of range`);
  return new Date(ms).toISOString();
}
