// The limits that were different at engine level 1. They apply to old logs, and until an upgraded cluster's level rises.

export const limitsOfLevel1 = {
  /** The default of `--max-payload-size`, and the most that one result or signal counts towards the two totals below. */
  payloadBytesMax: 256 * 1024,
  /** The limit for a job's result or checkpoint, which no flag changes. */
  resultBytesMax: 256 * 1024,
  unreadSignalsBytesMax: 8 * 1024 * 1024,
  stepsBytesMax: 8 * 1024 * 1024,
} as const;
