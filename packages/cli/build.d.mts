/** Bundles the command line into `outfile` and a folder `chunks` beside it. The default is `dist/corvo.mjs`. */
export function buildCli(outfile?: string): Promise<void>;
