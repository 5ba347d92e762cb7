// Short notifications that report the outcome of an action.
import { useEffect, useRef, useSyncExternalStore } from "react";
import { Link } from "../router/link.js";
import { Button } from "./button.js";
import { Icon } from "./icon.js";

export interface ToastOptions {
  text: string;
  failed?: boolean;
  undo?: () => void;
  /** A page that shows more. */
  link?: { to: string; text: string };
}

let shown: (ToastOptions & { id: number }) | undefined;
/** Stays after its toast has gone, for a screen reader that is still reading something else. */
let last: typeof shown;
let ids = 0;
let timer: ReturnType<typeof setTimeout> | undefined;
const listeners = new Set<() => void>();

function show(next: typeof shown): void {
  shown = next;
  last = next ?? last;
  for (const listener of listeners) listener();
}

/**
 * Shows a toast, replacing the current one. It stays for 5 seconds, or 20 if it is an error or has a button, and for as
 * long as it is hovered or focused.
 */
export function toast(facts: ToastOptions): void {
  clearTimeout(timer);
  show({ ...facts, id: ++ids });
  hideAfter(facts.undo || facts.link || facts.failed ? 20_000 : 5000);
}

function hideAfter(ms: number): void {
  const isInUse = (): boolean => document.querySelector(".toast:is(:hover, :focus-within)") !== null;
  timer = setTimeout(() => (isInUse() ? hideAfter(1000) : show(undefined)), ms);
}

export function Toasts() {
  const now = useSyncExternalStore(
    (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    () => shown,
  );
  // Above dialogs, so that the user sees why a dialog stays open.
  const place = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (now === undefined) return;
    const element = place.current!;
    element.showPopover();
    return () => element.hidePopover();
  }, [now]);
  return (
    <>
      <div className="hidden" role="status">
        <span key={last?.id}>{last?.text}</span>
      </div>
      <div ref={place} className="toasts" popover="manual">
        {now && (
          <section key={now.id} className={`toast ${now.failed ? "failed" : ""}`} aria-label="Notification">
            <Icon name={now.failed ? "warn" : "completed"} />
            <span>{now.text}</span>
            {now.link && (
              <Link className="btn" to={now.link.to} onClick={() => show(undefined)}>
                {now.link.text}
              </Link>
            )}
            {now.undo && (
              <Button
                kind="quiet"
                onClick={() => {
                  now.undo?.();
                  show(undefined);
                }}
              >
                Undo
              </Button>
            )}
            <Button kind="quiet" icon="close" label="Close" onClick={() => show(undefined)} />
          </section>
        )}
      </div>
    </>
  );
}
