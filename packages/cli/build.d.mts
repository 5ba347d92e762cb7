/** Bundles the command line into `outfile` and a folder `chunks` beside it, and returns the files' names. */
export function buildCli(outfile?: string): Promise<string[]>;
