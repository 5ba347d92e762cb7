// Compresses (zstd) and encrypts (AES-256-GCM) the objects of a backup, in the thread pool. Each object's key and nonce
// are derived with HKDF (RFC 5869) from the backup key and a random salt. The object's path is authenticated too, so
// objects cannot be swapped. That path does not include the bucket's prefix, so a backup can be copied elsewhere.
//
// An object starts with the header below. Its checksums distinguish a damaged header from a wrong key or another
// format.
// - `CORVOBK` and a digit for the format's version (8 bytes)
// - The salt (32 bytes)
// - An identifier of the key (8 bytes)
// - A CRC-32 of the fields above (4 bytes)
// - The version of Corvo that wrote the object (32 bytes)
// - A CRC-32 of the version (4 bytes)

import { hkdfSync, randomBytes, subtle } from "node:crypto";
import { promisify } from "node:util";
import { constants, crc32, zstdCompress, zstdDecompress } from "node:zlib";
import { assertFormat, corvoVersion, formats } from "@corvo/protocol/formats";
import { objectBytesLimit } from "../../util/object-store.js";
import { BackupError, ObjectDamaged } from "./errors.js";

const formatOf = (path: string) => (/^(timelines|status)\//.test(path) ? "backupCatalog" : "storage");
const magicOf = (path: string): Buffer => Buffer.from(`CORVOBK${formats[formatOf(path)].toString(36)}`);
const [saltAt, keyIdAt, checksumAt, writerAt, writerChecksumAt, headerBytes] = [8, 40, 48, 52, 84, 88];
/**
 * The size of zlib's output chunks, in bytes. zlib returns to the main thread after each chunk, and with the default of
 * 16 KiB those round trips would cost more than the compression.
 */
const chunkSize = 256 * 1024;
/**
 * Uses zstd level 1. On payloads that hardly compress, the default level of 3 takes more than twice as long, and its
 * output is no smaller.
 */
const compression = { [constants.ZSTD_c_compressionLevel]: 1 };

/** Reports whether some bytes begin like an object of a backup, in any format. */
export const hasMagic = (bytes: Buffer): boolean => bytes.toString("latin1", 0, saltAt - 1) === "CORVOBK";

async function derive(backupKey: Uint8Array, salt: Uint8Array, path: string) {
  const bytes = Buffer.from(hkdfSync("sha256", backupKey, salt, magicOf(path), 52));
  return {
    key: await subtle.importKey("raw", bytes.subarray(0, 32), "AES-GCM", false, ["encrypt", "decrypt"]),
    cipher: { name: "AES-GCM", iv: bytes.subarray(32, 44), additionalData: Buffer.from(path) },
    keyId: bytes.subarray(44),
  };
}

export async function encrypt(backupKey: Uint8Array, path: string, content: Uint8Array): Promise<Uint8Array> {
  const salt = randomBytes(keyIdAt - saltAt);
  const { key, cipher, keyId } = await derive(backupKey, salt, path);
  const header = Buffer.concat([magicOf(path), salt, keyId], headerBytes);
  header.writeUInt32LE(crc32(header.subarray(0, checksumAt)), checksumAt);
  header.write(corvoVersion, writerAt, writerChecksumAt - writerAt);
  header.writeUInt32LE(crc32(header.subarray(writerAt, writerChecksumAt)), writerChecksumAt);
  const compressed = await promisify(zstdCompress)(content, { chunkSize, params: compression });
  return Buffer.concat([header, Buffer.from(await subtle.encrypt(cipher, key, compressed))]);
}

/**
 * Decrypts and decompresses an object. Throws `ObjectDamaged` if it is corrupt, `OtherVersion` if its format is not
 * supported, or a plain `BackupError` if none of `backupKeys` was used to encrypt it.
 */
export async function decrypt(backupKeys: readonly Uint8Array[], path: string, object: Uint8Array): Promise<Buffer> {
  const header = Buffer.from(object.subarray(0, headerBytes));
  const damaged = (): never => {
    throw new ObjectDamaged(path, "has been changed, or swapped with another object");
  };
  const isIntact = (start: number, end: number): boolean =>
    header.length >= end + 4 && header.readUInt32LE(end) === crc32(header.subarray(start, end));
  if (!isIntact(0, checksumAt)) damaged();
  const writtenBy = isIntact(writerAt, writerChecksumAt)
    ? header.toString("utf8", writerAt, writerChecksumAt).replaceAll("\0", "")
    : undefined;
  const version = Number.parseInt(header.toString("latin1", saltAt - 1, saltAt), 36);
  assertFormat(formatOf(path), version, "the backup", writtenBy);
  if (writtenBy === undefined) damaged();
  for (const backupKey of backupKeys) {
    const { key, cipher, keyId } = await derive(backupKey, header.subarray(saltAt, keyIdAt), path);
    if (!keyId.equals(header.subarray(keyIdAt, checksumAt))) continue;
    const encrypted = object.subarray(headerBytes) as Uint8Array<ArrayBuffer>;
    const compressed = await subtle.decrypt(cipher, key, encrypted).catch(damaged);
    return promisify(zstdDecompress)(compressed, { chunkSize, maxOutputLength: objectBytesLimit }).catch(damaged);
  }
  throw new BackupError(
    `the backup's object ${path} was encrypted with a different key`,
    "set CORVO_BACKUP_KEY to the key that wrote it; you can list several keys, separated by commas",
  );
}
