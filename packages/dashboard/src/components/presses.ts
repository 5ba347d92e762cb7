// Tells a deliberate press of a button from a repetition. The first press may have put another button, or another job,
// in its place, which the user has not seen yet.
import type { KeyboardEvent, MouseEvent } from "react";

/** Returns true for every click of a double click but the first. */
export const isRepeatedClick = ({ detail }: MouseEvent): boolean => detail > 1;

/** Keeps an Enter key that is held down from pressing a button or submitting a form again and again. */
export function ignoreHeldEnter(event: KeyboardEvent): void {
  if (event.repeat && event.key === "Enter" && !(event.target instanceof HTMLTextAreaElement)) event.preventDefault();
}
