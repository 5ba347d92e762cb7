// Translates the errors of LevelDB, which gives all failed system calls the same code.

/** Whether LevelDB could not write because the disk or the user's quota is full. */
export const isLevelDiskFull = (error: unknown): boolean =>
  error instanceof Error && /No space left|quota exceeded/i.test(error.message);
