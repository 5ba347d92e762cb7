import { createHash, hash as hashAtOnce } from "node:crypto";

/** Returns the SHA-256 of a list, in hexadecimal. Each part follows its length, so different lists never look alike. */
export function hashParts(parts: readonly (string | number | Uint8Array)[]): string {
  const hash = createHash("sha256");
  for (const part of parts) {
    const bytes = part instanceof Uint8Array ? part : Buffer.from(String(part));
    hash.update(`${bytes.length}:`).update(bytes);
  }
  return hash.digest("hex");
}

export function sha256(bytes: Uint8Array): Buffer {
  return hashAtOnce("sha256", bytes, "buffer");
}
