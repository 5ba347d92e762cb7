// A list of named values.
import type { ReactNode } from "react";

export type Fact = [name: string, value: ReactNode];

/** Shows the facts that have a value, and leaves out the others. */
export function FactList({ facts, className = "" }: { facts: readonly Fact[]; className?: string }) {
  return (
    <dl className={`${className} facts`}>
      {facts
        .filter(([, value]) => value)
        .map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}
