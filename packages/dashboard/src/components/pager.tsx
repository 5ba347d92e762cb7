// Says which part of a long list is on the screen, and turns to the other parts.
import { type ReactNode, useEffect } from "react";
import { exact } from "../words/numbers.js";
import { Button } from "./button.js";

interface PagerProps {
  /** The number of rows before this page. */
  offset: number;
  /** The number of rows on this page. */
  rows: number;
  total: number;
  pageSize: number;
  /** The largest offset that the server accepts. */
  offsetMax?: number;
  /** Says how to reach the rows beyond `offsetMax`. */
  beyond?: ReactNode;
  onTurn(offset: number): void;
}

/** Draws nothing if the list is complete. */
export function Pager({ offset, rows, total, pageSize, offsetMax = Infinity, beyond, onTurn }: PagerProps) {
  // An empty page would look like an empty list.
  const isPastEnd = offset > 0 && rows === 0;
  useEffect(() => {
    if (isPastEnd) onTurn(0);
  }, [isPastEnd, onTurn]);
  const end = offset + rows;
  if (rows === 0 || (offset === 0 && end >= total)) return null;
  return (
    <nav className="pager" aria-label="Pages of the list">
      <span>
        Showing {exact(offset + 1)} to {exact(end)} of {exact(Math.max(total, end))}.{" "}
        {end < total && end > offsetMax && beyond}
      </span>
      {offset > 0 && (
        <Button repeats onClick={() => onTurn(Math.max(0, offset - pageSize))}>
          Previous
        </Button>
      )}
      {end < total && end <= offsetMax && (
        <Button repeats onClick={() => onTurn(end)}>
          Next
        </Button>
      )}
    </nav>
  );
}

/** Reads an offset from the address. */
export const offsetOf = (text: string, max = 2 ** 30): number =>
  Math.min(max, Math.max(0, Number.parseInt(text, 10) || 0));
