/** More shards than a machine has processors only cost. */
export const shardsMax = 16;
