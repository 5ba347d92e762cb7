// The barrier behind `RunningServer.idle()`. A command has consequences after its response: the search index is
// updated, events are sent, webhooks are delivered and their outcomes are logged. Tests wait for all of that here
// instead of polling.
import type { Clock } from "@corvo/protocol";

/** A part of the server that works in the background. */
export interface BackgroundWork {
  /**
   * This is true if the part has nothing to do now. Work that waits for a later time, such as a retry, does not count.
   */
  readonly isIdle: boolean;
  /** Resolves when `isIdle` has become true. It may start work early that would wait to be batched. */
  whenIdle(): Promise<void>;
}

/** Resolves when all parts are idle at the same moment. One part can give work to another, so it may take rounds. */
export async function whenAllIdle(clock: Clock, parts: () => readonly BackgroundWork[]): Promise<void> {
  for (;;) {
    // Work that is planned for the end of this turn of the event loop starts first.
    await new Promise<void>((resolve) => clock.soon(resolve));
    const busy = parts().find((part) => !part.isIdle);
    if (busy === undefined) return;
    await busy.whenIdle();
  }
}
