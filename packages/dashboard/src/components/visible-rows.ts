// Works out which rows of a long table are on the screen.
import { type RefObject, useEffect, useState } from "react";

/** Rows that are drawn above and below the window, so that scrolling shows no gaps. */
const usualSpare = 30;
/** Tables with fewer rows are drawn whole. */
const virtualFrom = 150;

export interface VisibleRows {
  first: number;
  /** The index after the last row to draw. */
  end: number;
  /** The height in pixels of the rows above the drawn ones. `after` is the height of those below. */
  before: number;
  after: number;
}

/** Decides which rows of a long table to draw while the page scrolls. `isEven` says that they all have one height. */
export function useVisibleRows(
  rows: number,
  table: RefObject<HTMLElement | null>,
  spare = usualSpare,
  isEven = true,
): VisibleRows {
  const [{ first, end, height }, setShown] = useState({ first: 0, end: virtualFrom, height: 32 });
  const isLong = isEven && rows > virtualFrom;
  useEffect(() => {
    if (!isLong) return;
    const measure = (): void => {
      const element = table.current;
      const row = element?.querySelector<HTMLElement>("[data-row]");
      if (!element || !row) return;
      const size = row.offsetHeight;
      // In steps, so that React draws once for some rows of scrolling.
      const top = Math.floor(-element.getBoundingClientRect().top / size / 10) * 10;
      const from = Math.max(0, top - spare);
      const to = top + Math.ceil(innerHeight / size) + 10 + spare;
      setShown((old) =>
        old.first === from && old.end === to && old.height === size ? old : { first: from, end: to, height: size },
      );
    };
    measure();
    addEventListener("scroll", measure, { passive: true });
    addEventListener("resize", measure);
    return () => {
      removeEventListener("scroll", measure);
      removeEventListener("resize", measure);
    };
  }, [isLong, table, spare]);
  if (!isLong) return { first: 0, end: rows, before: 0, after: 0 };
  const last = Math.min(rows, end);
  const start = Math.min(first, last);
  return { first: start, end: last, before: start * height, after: (rows - last) * height };
}
