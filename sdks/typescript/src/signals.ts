// Not the global ones, which a test may have replaced by fake timers.
import { clearTimeout, setTimeout } from "node:timers";

const names = ["SIGTERM", "SIGINT"] as const;
/** A signal to a process group comes twice where a parent like `npm exec` or `timeout` hands it on. */
const repeatMs = 1_000;

/**
 * Calls `stop` at SIGTERM or SIGINT. From a second later on they do what they did before, usually end the process, even if its event loop is
 * blocked by then. Returns the function that ends this.
 */
export function stopOnSignal(stop: () => void): () => void {
  let timer: NodeJS.Timeout | undefined;
  const heard = (): void => {
    timer ??= setTimeout(end, repeatMs);
    stop();
  };
  const end = (): void => {
    clearTimeout(timer);
    for (const name of names) process.removeListener(name, heard);
  };
  // Not `once`: libraries like signal-exit end the process if they find no listener beside their own.
  for (const name of names) process.on(name, heard);
  return end;
}
