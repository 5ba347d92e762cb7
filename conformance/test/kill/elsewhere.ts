/**
 * Not reached by the load of `failpoints.system.test.ts`, where archive segments have 64 MiB and nothing is old enough to be
 * deleted. `archive.system.test.ts` kills at these places.
 */
export const elsewhere: ReadonlySet<string> = new Set(["archive-drop-before", "archive-drop-after"]);
