/** Flags for servers of tests. With the defaults, each new data directory is filled with 68 MiB of zeros. */
export const smallFiles = { "log-segment-size": "1MiB", "archive-reserve": "1MiB" };

/** The same as variables, for a process whose command is given. */
export const smallFilesEnv = { CORVO_LOG_SEGMENT_SIZE: "1MiB", CORVO_ARCHIVE_RESERVE: "1MiB" };

/** Flags for a server whose test never searches. The threads of the search index take most of the time of a start. */
export const withoutSearch = { "read-view": "false" };
