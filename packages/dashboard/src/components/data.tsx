// Small components that display a value, such as a job's state or ID, a count, a rate or an age.
import { useNow } from "../api/server-status.js";
import { amount, exact, age as inWords, rate } from "../words/numbers.js";
import type { StateName } from "../words/states.js";
import { bothZones } from "../words/time.js";
import { Icon, type IconName } from "./icon.js";

/** A state with its coloured icon. `chip` adds a background, for page headers. */
export function StateMark({
  state,
  icon,
  word,
  chip,
}: {
  state: StateName;
  icon?: IconName;
  word?: string;
  chip?: boolean;
}) {
  return (
    <span className={`state s-${state} ${chip ? "chip" : ""}`}>
      <Icon name={icon ?? state} />
      <span>{word ?? state.replace("_", " ")}</span>
    </span>
  );
}

/** A job ID, shortened in the middle because IDs differ mostly at the end. */
export function JobId({ id }: { id: string }) {
  return (
    <span className="job-id" title={id}>
      <i>{id.length > 16 ? `${id.slice(0, 9)}…` : ""}</i>
      {id.length > 16 ? id.slice(-6) : id}
    </span>
  );
}

/** An abbreviated number with the exact value as its tooltip. Zero is dimmed. */
export function Amount({ value, tone }: { value: number | bigint; tone?: StateName }) {
  const n = Number(value);
  if (n === 0) return <span className="zero">0</span>;
  return (
    <span className={tone ? `tone s-${tone}` : undefined} title={n >= 10_000 ? exact(value) : undefined}>
      {amount(value)}
    </span>
  );
}

/** A rate per second. Zero is dimmed. */
export function Rate({ value }: { value: number }) {
  return value === 0 ? <span className="zero">0</span> : <span>{rate(value)}</span>;
}

/** The time since `since`, updated every second. */
export function Age({ since }: { since: number | undefined }) {
  const now = useNow();
  if (since === undefined) return <span className="zero">–</span>;
  return <time title={bothZones(since)}>{inWords(now - since)}</time>;
}

/** A relative time for use in a sentence, like `4 s ago`. */
export function Ago({ since }: { since: number | undefined }) {
  const words = inWords(useNow() - (since ?? 0));
  if (since === undefined) return null;
  return <time title={bothZones(since)}>{words === "now" ? "just now" : `${words} ago`}</time>;
}

/** How much of a limit is used. */
export function Bar({ share, tone }: { share: number; tone?: StateName }) {
  return (
    <svg className={`bar ${tone ? `s-${tone}` : ""}`} aria-hidden>
      <rect width={`${Math.min(100, Math.max(0, share * 100))}%`} height="100%" />
    </svg>
  );
}

/**
 * Shows used and available slots, with a bar if there is a limit. Without a limit, it shows the text in `unlimited`.
 */
export function Slots({ used, limit, unlimited = "∞" }: { used: number; limit: number; unlimited?: string }) {
  return (
    <span className="slots">
      {limit > 0 ? <Bar share={used / limit} tone={used >= limit ? "held" : undefined} /> : <span />}
      <span className="n">
        {amount(used)}
        {(limit > 0 || unlimited !== "") && <span className="u"> / {limit > 0 ? amount(limit) : unlimited}</span>}
      </span>
    </span>
  );
}

/** A sparkline. */
export function Spark({ values, tone = "pending" }: { values: readonly number[]; tone?: StateName }) {
  if (values.length < 2) return null;
  const max = Math.max(1, ...values);
  const line = values
    .map((value, i) => `${((i / (values.length - 1)) * 100).toFixed(1)} ${(17 - (value / max) * 17).toFixed(1)}`)
    .join("L");
  return (
    <svg className={`spark s-${tone}`} viewBox="0 0 100 18" preserveAspectRatio="none" aria-hidden>
      <path className="fill" d={`M${line}L100 17L0 17Z`} />
      <path d={`M${line}`} />
    </svg>
  );
}

/** A sparkline of bars, for values that are mostly zero. */
export function SparkBars({ values, tone = "pending" }: { values: readonly number[]; tone?: StateName }) {
  const max = Math.max(1, ...values);
  const step = 100 / Math.max(1, values.length);
  return (
    <svg className={`spark s-${tone}`} viewBox="0 0 100 18" preserveAspectRatio="none" aria-hidden>
      <path className="base" d="M0 17.5H100" />
      {values.map((value, i) => {
        const height = value === 0 ? 0 : 3 + (value / max) * 14;
        return (
          // biome-ignore lint/suspicious/noArrayIndexKey: the place is what a bar is
          <rect key={i} x={i * step + step * 0.15} width={step * 0.7} y={17 - height} height={height} />
        );
      })}
    </svg>
  );
}
