import type { BuildOptions, Plugin } from "esbuild";

/** Returns the options of esbuild that bundle the server. */
export function bundleOptions(): BuildOptions & { outfile: string; plugins: Plugin[] };
