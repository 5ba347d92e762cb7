// The hook that keeps a stream open. A browser allows only six HTTP/1.1 connections to a server, so a hidden tab closes
// its stream, and opens it again when it becomes visible.
import { focusManager } from "@tanstack/react-query";
import { useEffect, useEffectEvent, useState, useSyncExternalStore } from "react";
import { isForbidden } from "../api/errors.js";

/** The least time between the starts of two streams. */
const reopenMs = 1000;

/** Reads a stream from where the last call has stopped, and resolves with `done` if nothing more will come. */
type Reader = (options: { signal: AbortSignal; onHeader(): void }) => Promise<"done" | "more">;

/**
 * Calls `read` again and again while the tab is visible, and starts anew when `key` changes. Returns the error that has
 * interrupted the stream, until it is open again.
 */
export function useStream(key: string, read: Reader): unknown {
  const [error, setError] = useState<unknown>();
  const isVisible = useSyncExternalStore(focusManager.subscribe, () => focusManager.isFocused());
  const readOnce = useEffectEvent(read);
  // biome-ignore lint/correctness/useExhaustiveDependencies: the key stands for everything that `read` depends on
  useEffect(() => {
    if (!isVisible) return;
    const stop = new AbortController();
    const follow = async (): Promise<void> => {
      while (!stop.signal.aborted) {
        const pause = new Promise((resolve) => setTimeout(resolve, reopenMs));
        // Leaving the loop over a stream does not close its connection.
        const own = new AbortController();
        try {
          const signal = AbortSignal.any([stop.signal, own.signal]);
          if ((await readOnce({ signal, onHeader: () => setError(undefined) })) === "done") return;
        } catch (cause) {
          if (!stop.signal.aborted) setError(cause);
          if (isForbidden(cause)) return;
        } finally {
          own.abort();
        }
        await pause;
      }
    };
    void follow();
    return () => stop.abort();
  }, [key, isVisible]);
  return error;
}
