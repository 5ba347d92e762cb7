// The interface through which continuous backup reaches an S3 bucket or a folder.

export interface ListedObject {
  /** The object's name within the folder that was listed. */
  name: string;
  bytes: number;
}

/** Stores objects under paths such as `a/b/c`. Every method rejects if the store cannot be reached or does not exist. */
export interface ObjectStore {
  /**
   * Writes an object atomically and durably. With `ifAbsent`, it resolves to false instead of replacing an object. A store that
   * cannot do that ignores `ifAbsent`, which `Bucket.hasConditionalWrites` detects.
   */
  put(path: string, bytes: Uint8Array, ifAbsent?: boolean): Promise<boolean>;
  /** Resolves to undefined only if the store confirms that it has no such object. */
  get(path: string): Promise<Uint8Array | undefined>;
  /** Lists a folder that has no subfolders, in ascending order. With `after`, it lists only greater names. */
  list(folder: string, after?: string): AsyncIterable<ListedObject>;
  /** Deletes an object, if it exists. */
  delete(path: string): Promise<void>;
}

/** No object is larger, before or after compression. The largest ones hold a single log entry of 32 MiB. */
export const objectBytesLimit = 80 * 1024 * 1024;
