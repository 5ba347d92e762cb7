// The keyboard shortcuts.
import { useEffect, useRef } from "react";
import { useSession } from "../api/session.js";
import { continuesText, pressByKey, typeIntoNote } from "../components/action-keys.js";
import { callInReach, copyCall, copyKeys } from "../components/copies.js";
import { copyText } from "../components/copy.js";
import { navigate } from "../router/location.js";
import { useDestinations } from "./destinations.js";

/** The keyboard shortcuts that work on every page, for the help. Buttons with `data-key` declare their own. */
export const keyHelp: readonly (readonly [keys: string, effect: string])[] = [
  ["⌘K, Ctrl K", "find a page, queue or job"],
  ["/", "focus the search or filter field"],
  ["g, then a letter", "open a page: o q j f s w l i r c k b h"],
  ["j, k", "next and previous row"],
  ["Enter, Space", "open the row, preview its job"],
  ["x, shift X, Esc", "select the row, select a range, clear the selection"],
  [".", "open the menu of the row or the page"],
  ["n", "show new rows"],
  ["l", "pause the live tail"],
  ["r, c, h, then Enter", "retry, cancel or hold the job or the selected jobs"],
  ["a, s, d, then Enter", "approve, send back, reject"],
  ["y", "copy the ID"],
  ["shift Y, shift C", "copy the hovered action or the page as a CLI command, as curl"],
  ["?", "show this help"],
];

/**
 * Returns false if the user is typing, holds a modifier key, or has turned off single-key shortcuts in the settings.
 */
export function isShortcut({ metaKey, ctrlKey, altKey }: KeyboardEvent): boolean {
  const isTyping = document.activeElement?.matches("input:not([type=checkbox]), textarea, select");
  return !(metaKey || ctrlKey || altKey || isTyping) && localStorage.getItem("keys") !== "off";
}

/** The row that has the focus, and its neighbours. */
function moveRow(step: number): void {
  const rows = [...document.querySelectorAll<HTMLElement>("[data-row]")];
  const now = rows.findIndex((row) => row.contains(document.activeElement));
  const next = rows[now === -1 ? 0 : Math.min(rows.length - 1, Math.max(0, now + step))];
  next?.querySelector<HTMLElement>("a, button")?.focus();
  next?.scrollIntoView({ block: "nearest" });
}

/** Performs the action for a key on the current page. Returns false if the key has none. */
function press({ key, repeat, shiftKey }: KeyboardEvent): boolean {
  const row = document.activeElement?.closest<HTMLElement>("[data-row]");
  const find = (selector: string, place: ParentNode = document) => place.querySelector<HTMLElement>(selector);
  if (key === "/") find("main [data-query], main input[type=search]")?.focus();
  else if (key === "j" || key === "k") moveRow(key === "j" ? 1 : -1);
  else if (row && (key === "x" || key === "X"))
    find("input[type=checkbox]", row)?.dispatchEvent(new MouseEvent("click", { bubbles: true, shiftKey }));
  else if (row && key === "y" && !find("main [data-key=y]")) void copyText(row.dataset.row!);
  else if (key === ".") ((row && find("[aria-haspopup]", row)) ?? find(".page-head [data-copies=all]"))?.click();
  else {
    const button = /^([a-z]|Escape)$/.test(key) ? find(`main [data-key=${key}]`) : null;
    if (repeat) return false;
    if (!button?.checkVisibility()) return /^\p{L}$/u.test(key) && typeIntoNote(key);
    pressByKey(button, key);
  }
  return true;
}

/** Single keys have no effect while the user types and in dialogs, and can be switched off in the settings. */
export function useKeys(open: { palette(): void; help(): void }): void {
  const pages = useDestinations().flatMap((group) => group.pages);
  const isOpen = useSession().who.open;
  // Outside of the effect, which begins anew whenever a number in the rail changes.
  const lastKey = useRef("");
  useEffect(() => {
    const onKey = (event: KeyboardEvent): void => {
      const { key } = event;
      const isAfterG = lastKey.current === "g";
      lastKey.current = "";
      if ((event.metaKey || event.ctrlKey) && key.toLowerCase() === "k") {
        event.preventDefault();
        if (!document.querySelector("dialog[open]")) open.palette();
        return;
      }
      if (!isShortcut(event)) return;
      if (continuesText(event)) return event.preventDefault();
      const call = Object.hasOwn(copyKeys, key) ? callInReach() : undefined;
      if (call) {
        event.preventDefault();
        return copyCall(call, copyKeys[key as keyof typeof copyKeys], isOpen);
      }
      if (document.querySelector("dialog[open], .menu:popover-open")) return;
      if (isAfterG) {
        const page = pages.find((each) => each.key === key);
        if (page) navigate(page.to);
      } else if (key === "g") lastKey.current = key;
      else if (key === "?") open.help();
      else if (!press(event)) return;
      event.preventDefault();
    };
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, [pages, open, isOpen]);
}
