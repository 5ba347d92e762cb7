// The two codecs that come with the SDK. The Go and Python SDKs have the same formats: see conformance/sdks/CODECS.md.
import { createCipheriv, createDecipheriv, createHash, createHmac, randomFillSync } from "node:crypto";
import { type Codec, type CodecContext, NoUsableKey } from "./codec.js";
import { checkOptions } from "./option-names.js";

/** The options of `encryption`. */
export interface EncryptionOptions {
  /** The ID of the key for new values, or a function that chooses it, for example by a tag. It is stored in plain text. */
  keyId: string | ((context: CodecContext) => string | Promise<string>);
  /** Returns the 32 bytes of a key, or undefined if there is no such key. It is called for each value, so cache slow lookups. */
  key: (id: string) => Uint8Array | undefined | Promise<Uint8Array | undefined>;
}

const cipherName = "aes-256-gcm";
const keyBytes = 32;
const ivBytes = 12;
const tagBytes = 16;
const keyIdBytesMax = 255;

/** Returns a codec that encrypts every value with AES-256-GCM. */
export function encryption(options: EncryptionOptions): Codec {
  checkOptions("encryption", options, { keyId: true, key: true });
  if (!options?.keyId || typeof options.key !== "function")
    throw new TypeError("encryption() needs the option keyId, and a function as the option key.");
  return {
    name: "encryption",
    async encode(text, context) {
      const keyId = await keyIdFor(options, context);
      const key = checkedKey(keyId, await options.key(keyId));
      const iv = context.seed === undefined ? randomIv() : derivedIv(key, context.seed, text);
      const cipher = createCipheriv(cipherName, key, iv);
      const sealed = Buffer.concat([iv, cipher.update(text, "utf8"), cipher.final(), cipher.getAuthTag()]);
      return { data: sealed.toString("base64"), keyId };
    },
    async decode({ data, keyId = "" }) {
      const key = checkedKey(keyId, await options.key(keyId));
      try {
        const sealed = Buffer.from(data, "base64");
        const decipher = createDecipheriv(cipherName, key, sealed.subarray(0, ivBytes), { authTagLength: tagBytes });
        decipher.setAuthTag(sealed.subarray(-tagBytes));
        const plain = decipher.update(sealed.subarray(ivBytes, -tagBytes));
        decipher.final();
        return plain.toString();
      } catch (cause) {
        throw new Error("The key is wrong, or the value was changed.", { cause });
      }
    },
  };
}

async function keyIdFor({ keyId }: EncryptionOptions, context: CodecContext): Promise<string> {
  let id: unknown;
  try {
    id = typeof keyId === "function" ? await keyId(context) : keyId;
  } catch (cause) {
    throw new NoUsableKey(cause instanceof Error ? cause.message : String(cause), { cause });
  }
  if (typeof id === "string" && id !== "" && Buffer.byteLength(id) <= keyIdBytesMax) return id;
  throw new NoUsableKey(`Invalid key ID ${JSON.stringify(id)}: keyId must return 1 to ${keyIdBytesMax} bytes of text.`);
}

function checkedKey(id: string, key: Uint8Array | undefined): Uint8Array {
  if (key == null) throw new NoUsableKey(`There is no key "${id}".`);
  if (key instanceof Uint8Array && key.length === keyBytes) return key;
  throw new NoUsableKey(`The key "${id}" must be a Buffer or a Uint8Array of ${keyBytes} bytes.`);
}

/** One call for many IVs is much cheaper than a call for each. */
const randomPool = Buffer.alloc(256 * ivBytes);
let usedBytes = randomPool.length;

function randomIv(): Buffer {
  if (usedBytes === randomPool.length) {
    randomFillSync(randomPool);
    usedBytes = 0;
  }
  return randomPool.subarray(usedBytes, (usedBytes += ivBytes));
}

/** The IV depends on the whole text, so two different texts never share one. */
function derivedIv(key: Uint8Array, seed: string, text: string): Buffer {
  const keyOfSeed = createHmac("sha256", key).update(`corvo-iv:${seed}`).digest();
  return createHmac("sha256", keyOfSeed).update(text).digest().subarray(0, ivBytes);
}

/** The options of `offload`. */
export interface OffloadOptions {
  /** Stores an object. Its name is the SHA-256 hash of the bytes in hexadecimal, so a repeated call is harmless. */
  put: (name: string, bytes: Uint8Array, context: CodecContext) => unknown;
  /** Returns the bytes of an object. */
  get: (name: string) => Uint8Array | Promise<Uint8Array>;
  /** Only values of more than this many bytes go to the store. Default: 131,072 (128 KiB). */
  aboveBytes?: number;
}

/** Returns a codec that keeps large values in your own store, such as S3. Put it after `encryption` in a list of codecs. */
export function offload(options: OffloadOptions): Codec {
  checkOptions("offload", options, { put: true, get: true, aboveBytes: true });
  if (typeof options?.put !== "function" || typeof options.get !== "function")
    throw new TypeError("offload() needs functions as the options put and get.");
  const { aboveBytes = 128 * 1024 } = options;
  if (!(aboveBytes >= 0)) throw new RangeError(`Invalid aboveBytes ${aboveBytes}: use 0 or more.`);
  return {
    name: "offload",
    async encode(text, context) {
      if (Buffer.byteLength(text) <= aboveBytes) return undefined;
      const bytes = Buffer.from(text);
      const name = hashOf(bytes);
      await inStore(`write the object ${name}`, () => options.put(name, bytes, context));
      return { data: name };
    },
    async decode({ data: name }) {
      // Whoever can enqueue a job chooses this name, and a store may use it as a path.
      if (!/^[0-9a-f]{64}$/.test(name)) throw new Error("The name of its object is not a SHA-256 hash.");
      const bytes = await inStore(`read the object ${name}`, () => options.get(name));
      if (!(bytes instanceof Uint8Array)) throw new Error(`The store has returned no bytes for the object ${name}.`);
      if (hashOf(bytes) !== name) throw new Error(`The object ${name} was changed in the store.`);
      return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
    },
  };
}

const hashOf = (bytes: Uint8Array): string => createHash("sha256").update(bytes).digest("hex");

async function inStore<T>(action: string, call: () => T | Promise<T>): Promise<T> {
  try {
    return await call();
  } catch (cause) {
    throw new Error(`The store could not ${action}: ${cause instanceof Error ? cause.message : cause}`, { cause });
  }
}
