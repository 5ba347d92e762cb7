/** Address of `live/worker.ts`, which shares files with the pages. See build.mjs. */
declare module "virtual:live-worker" {
  const url: string;
  export default url;
}

/** The version of Corvo that these pages were built with. */
declare const pageVersion: string;
