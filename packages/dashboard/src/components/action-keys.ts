// The keyboard shortcuts of buttons that send a change at once. Someone who types a word while no field has the focus
// presses such keys by accident, so the key only moves the focus to its button, and Enter then presses it.

/** The button that the previous key has focused, and that key. */
let pointed: { button: HTMLElement; key: string } | undefined;

/** Presses the button of a shortcut, or focuses it if it has a request to send. */
export function pressByKey(button: HTMLElement, key: string): void {
  if (!button.hasAttribute("data-copies")) return button.click();
  button.focus();
  pointed = { button, key };
}

/**
 * Call this for each key that no field has taken. It returns true if the key shows that the previous one was the start
 * of a text, and not a shortcut.
 */
export function continuesText({ key, repeat }: KeyboardEvent): boolean {
  if (pointed === undefined || key === "Shift" || repeat) return false;
  const first = pointed;
  pointed = undefined;
  if (key.length > 1 || document.activeElement !== first.button) return false;
  first.button.blur();
  typeIntoNote(first.key + key);
  return true;
}

/** Moves text that was typed outside of any field into the page's note. Returns false if the page has none. */
export function typeIntoNote(text: string): boolean {
  const note = document.querySelector<HTMLInputElement>("main [data-note]");
  if (!note?.checkVisibility()) return false;
  note.focus();
  note.setRangeText(text, note.value.length, note.value.length, "end");
  note.dispatchEvent(new Event("input", { bubbles: true }));
  return true;
}
