// Gives a table cell whose text does not fit a tooltip with the whole text.
import type { PointerEvent } from "react";

/**
 * Measures only the cell under the pointer, so a long table costs nothing. The tooltip belongs to the row, because the
 * row's link covers its cells.
 */
export function explainCutText({ target, clientX, clientY }: PointerEvent): void {
  const row = (target as Element).closest<HTMLElement>("[role=row]");
  if (row === null) return;
  const cell = document.elementsFromPoint(clientX, clientY).find((element) => element.parentElement === row);
  const isCut = (part: Element): boolean => part.scrollWidth > part.clientWidth && part.clientWidth > 1;
  if (cell !== undefined && [cell, ...cell.querySelectorAll("*")].some(isCut)) row.title = cell.textContent;
  else row.removeAttribute("title");
}
