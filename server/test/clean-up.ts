/** Cleanup functions of the current test file. `clean-up-after.ts` calls them in reverse order. */
export const cleanUps: (() => Promise<unknown> | unknown)[] = [];

/** The log lines of each server process that has not been cleaned up yet. They are printed when a test fails. */
export const serverLogs = new Set<readonly string[]>();

/** Returns a function that cleans up what was added from now on. With `beforeEach`, nothing of a test runs during the next ones. */
export function cleanUpFromHere(): () => Promise<void> {
  const from = cleanUps.length;
  return async () => {
    for (const cleanUp of cleanUps.splice(from).reverse()) await cleanUp();
  };
}
