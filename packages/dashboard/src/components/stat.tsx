import type { ReactNode } from "react";

export interface StatProps {
  title: string;
  /** Undefined: not known. */
  value: ReactNode;
  unit?: string;
  /** One line below that gives the number a meaning. */
  note?: ReactNode;
}

/** A number that matters. */
export function Stat({ title, value, unit, note }: StatProps) {
  return (
    <dl className="stat">
      <dt>{title}</dt>
      <dd>
        {value ?? <span className="faint">–</span>} {value !== undefined && unit && <span className="u">{unit}</span>}
      </dd>
      <dd>{note ?? "\u00a0"}</dd>
    </dl>
  );
}
