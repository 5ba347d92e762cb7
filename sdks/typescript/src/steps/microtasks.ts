import { nextTick } from "node:process";

const resolved = Promise.resolve();

/** Calls a function once every chain of promises has run as far as it can, without waiting for the event loop. */
export function afterMicrotasks(callback: () => void): void {
  // Node runs a tick that a microtask has scheduled only when no microtask is left.
  void resolved.then(() => nextTick(callback));
}
