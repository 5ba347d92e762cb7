/** Returns the reason why a text is not JSON, or undefined if it is valid. */
export function jsonError(text: string): string | undefined {
  try {
    // A copy of a job, and a schedule that is edited, keep an encoded payload.
    if (!describeEncoded(text)) JSON.parse(text);
    return undefined;
  } catch (cause) {
    return `Invalid JSON: ${(cause as Error).message}`;
  }
}

import { describeEncoded } from "@corvo/protocol/encoded-values";

interface JsonFieldProps {
  label: string;
  rows: number;
  value: string;
  fault?: string;
  onText(value: string): void;
}

export function JsonField({ label, rows, value, fault, onText }: JsonFieldProps) {
  return (
    <label className={`labelled ${fault ? "bad" : ""}`}>
      {label}
      <textarea
        className="field mono"
        rows={rows}
        value={value}
        spellCheck={false}
        aria-invalid={fault !== undefined || undefined}
        onChange={(event) => onText(event.target.value)}
      />
      {fault && <span className="tone s-dead">{fault}</span>}
    </label>
  );
}
