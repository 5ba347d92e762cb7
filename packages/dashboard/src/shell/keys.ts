import { useEffect } from "react";
import { useSession } from "../api/session.js";
import { callInReach, copyCall, copyKeys } from "../components/copies.js";
import { navigate } from "../router/location.js";
import { useDestinations } from "./destinations.js";

/** Keys that work everywhere, for the help. Buttons with `data-key` have their own. */
export const keyHelp: readonly (readonly [keys: string, effect: string])[] = [
  ["⌘K, Ctrl K", "find a page, queue or job"],
  ["/", "type a condition or a name"],
  ["g, then a letter", "open a page: o q j f s w l i r c k b h"],
  ["j, k", "next and previous row"],
  ["Enter", "open the row"],
  ["x", "select the row"],
  ["n", "show new rows"],
  ["l", "pause the live tail"],
  ["r, c, h", "retry, cancel, hold the selected jobs"],
  ["a, s, d", "approve, send back, reject"],
  ["y", "copy the id"],
  ["shift Y, shift C", "copy what is under the pointer, or the page: as a command, for curl"],
  ["?", "this help"],
];

const isTyping = (element: Element | null): boolean =>
  element?.matches("input:not([type=checkbox]), textarea, select") === true;

/** The row that has the focus, and its neighbours. */
function moveRow(step: number): void {
  const rows = [...document.querySelectorAll<HTMLElement>("[data-row]")];
  const now = rows.findIndex((row) => row.contains(document.activeElement));
  const next = rows[now === -1 ? 0 : Math.min(rows.length - 1, Math.max(0, now + step))];
  next?.querySelector<HTMLElement>("a, button")?.focus();
  next?.scrollIntoView({ block: "nearest" });
}

/** Single keys have no effect while the user types and in dialogs, and can be switched off in the settings. */
export function useKeys(open: { palette(): void; help(): void }): void {
  const pages = useDestinations().flatMap((group) => group.pages);
  const isOpen = useSession().who.open;
  useEffect(() => {
    let afterG = 0;
    const onKey = (event: KeyboardEvent): void => {
      const { key } = event;
      if ((event.metaKey || event.ctrlKey) && key.toLowerCase() === "k") {
        event.preventDefault();
        if (!document.querySelector("dialog[open]")) open.palette();
        return;
      }
      if (event.metaKey || event.ctrlKey || event.altKey || isTyping(document.activeElement)) return;
      if (localStorage.getItem("keys") === "off") return;
      const call = Object.hasOwn(copyKeys, key) ? callInReach() : undefined;
      if (call) {
        event.preventDefault();
        return copyCall(call, copyKeys[key as keyof typeof copyKeys], isOpen);
      }
      if (document.querySelector("dialog[open], .menu:popover-open")) return;
      const isSecond = performance.now() - afterG < 1500;
      afterG = 0;
      if (isSecond) {
        const page = pages.find((each) => each.key === key);
        if (page) navigate(page.to);
        return;
      }
      if (key === "g") afterG = performance.now();
      else if (key === "?") open.help();
      else if (key === "/") document.querySelector<HTMLElement>("main [data-query], main input[type=search]")?.focus();
      else if (key === "j" || key === "k") moveRow(key === "j" ? 1 : -1);
      else if (key === "x")
        document.activeElement?.closest("[data-row]")?.querySelector<HTMLElement>("input[type=checkbox]")?.click();
      else if (/^[a-z]$/.test(key)) {
        const button = document.querySelector<HTMLElement>(`main [data-key="${key}"]`);
        // A key that is held down must not decide one job after the other.
        if (event.repeat || !button?.checkVisibility()) return;
        button.click();
      } else return;
      event.preventDefault();
    };
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, [pages, open, isOpen]);
}
