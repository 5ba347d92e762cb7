// Implements `RunningServer.idle()`, which tests use to wait for background work instead of polling. Background work is
// what continues after a request has been answered, such as updating the search index, sending events and delivering
// webhooks.
import type { Clock } from "@corvo/protocol";

/** A part of the server that works in the background. */
export interface BackgroundWork {
  /**
   * Whether this component has nothing to do right now. Work that is scheduled for later, such as a retry, does not
   * count.
   */
  readonly isIdle: boolean;
  /** Resolves when `isIdle` has become true. Calling it may flush work that would otherwise wait to be batched. */
  whenIdle(): Promise<void>;
}

/**
 * Resolves when all components are idle at the same moment. One component can create work for another, so they are
 * checked repeatedly.
 */
export async function whenAllIdle(clock: Clock, parts: () => readonly BackgroundWork[]): Promise<void> {
  for (;;) {
    // Before checking, let any work that is scheduled for the end of this event loop turn start.
    await new Promise<void>((resolve) => clock.soon(resolve));
    const busy = parts().find((part) => !part.isIdle);
    if (busy === undefined) return;
    await busy.whenIdle();
  }
}
