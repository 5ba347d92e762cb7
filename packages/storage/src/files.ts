// The entry point for threads that only read the archive's files. Unlike the main one, it does not load LevelDB.

export { ArchiveFileReader } from "./archive/file-reader.js";
export { nodeDisk } from "./disk/node-disk.js";
