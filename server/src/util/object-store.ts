// The interface through which continuous backup reaches an S3 bucket or a folder.

export interface ListedObject {
  /** The object's name within the folder that was listed. */
  name: string;
  bytes: number;
}

/** Stores objects under paths such as `a/b/c`. Every method rejects if the store cannot be reached or does not exist. */
export interface ObjectStore {
  /**
   * Writes an object atomically and durably. With `ifAbsent`, it resolves to false instead of replacing an existing
   * object. Stores without conditional writes ignore `ifAbsent`, and `Bucket.hasConditionalWrites` detects such stores.
   */
  put(path: string, bytes: Uint8Array, ifAbsent?: boolean): Promise<boolean>;
  /** Resolves to undefined only if the store confirms that it has no such object. */
  get(path: string): Promise<Uint8Array | undefined>;
  /**
   * Lists the objects in a folder, sorted by name. The folder must have no subfolders. With `after`, only names that
   * sort after it are listed.
   */
  list(folder: string, after?: string): AsyncIterable<ListedObject>;
  /** Deletes an object, if it exists. */
  delete(path: string): Promise<void>;
}

/**
 * The maximum size of a backup object in bytes, both before and after compression. It leaves room for the largest
 * objects, which hold a single Raft log entry of 32 MiB.
 */
export const objectBytesLimit = 80 * 1024 * 1024;
