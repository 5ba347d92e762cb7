/** The objects of an open request and of its call. */
const requestBytes = 8 * 1024;
const stringOverheadBytes = 32;

/** Memory of an open request without its body. Its headers are there twice: as they came, and by name. */
export function requestMemory(rawHeaders: readonly string[]): number {
  return requestBytes + 2 * headerBytes(rawHeaders);
}

export function headerBytes(rawHeaders: readonly string[]): number {
  let bytes = 0;
  for (const text of rawHeaders) bytes += text.length + stringOverheadBytes;
  return bytes;
}
