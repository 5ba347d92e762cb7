// Tracks the server's responses and its clock.
import { useEffect, useState, useSyncExternalStore } from "react";

/** Tracks whether the server is responding, and what time it is there. */
interface ServerStatus {
  /** The value of `performance.now()` at the latest response. */
  respondedMs: number;
  silent: boolean;
}

let serverStatus: ServerStatus = { respondedMs: performance.now(), silent: false };
let clockOffsetMs = 0;
const listeners = new Set<() => void>();

function change(next: ServerStatus): void {
  serverStatus = next;
  for (const listener of listeners) listener();
}

/**
 * Records a response. `nowMs` is the server's time if the response has it. Small differences are put down to the
 * response's latency.
 */
export function noteResponse(nowMs?: number): void {
  if (nowMs !== undefined) {
    const offset = nowMs - Date.now();
    clockOffsetMs = Math.abs(offset) < 500 ? 0 : offset;
  }
  change({ respondedMs: performance.now(), silent: false });
}

export function noteDisconnect(): void {
  change({ ...serverStatus, silent: true });
}

/** Returns the server's time. Ages are calculated from it, because the user's clock may be wrong. */
export function serverNow(): number {
  return Date.now() + clockOffsetMs;
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

export function useServerStatus(): ServerStatus {
  return useSyncExternalStore(subscribe, () => serverStatus);
}

/** Returns the server's time and updates it every second, so that all ages on a page change together. */
export function useNow(): number {
  return useSyncExternalStore(subscribeSeconds, () => second);
}

let second = Math.floor(Date.now() / 1000) * 1000;
const secondListeners = new Set<() => void>();
let timer: ReturnType<typeof setInterval> | undefined;

function subscribeSeconds(listener: () => void): () => void {
  secondListeners.add(listener);
  timer ??= setInterval(() => {
    second = Math.floor(serverNow() / 1000) * 1000;
    for (const each of secondListeners) each();
  }, 1000);
  return () => {
    secondListeners.delete(listener);
    if (secondListeners.size > 0) return;
    clearInterval(timer);
    timer = undefined;
  };
}

/** Becomes true after `ms`, so that content which loads quickly shows no placeholder. */
export function useLater(ms: number): boolean {
  const [later, setLater] = useState(false);
  useEffect(() => {
    const wait = setTimeout(() => setLater(true), ms);
    return () => clearTimeout(wait);
  }, [ms]);
  return later;
}
