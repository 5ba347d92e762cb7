// The hook through which an application encodes everything that it stores in Corvo, and the mark of an encoded value.

/** What a codec knows about the job that a value belongs to. */
export interface CodecContext {
  readonly queue: string;
  /** The job's tags, including those that a child inherits. */
  readonly tags: Readonly<Record<string, unknown>>;
  /**
   * Is set if the server compares this value with an earlier one, as for a repeated request or a schedule. The same text
   * with the same seed must then give the same result.
   */
  readonly seed?: string | undefined;
}

/** A text after a codec has encoded it. */
export interface Encoded {
  data: string;
  /** The ID of the key that `decode` needs. It stays readable, and the CLI and the dashboard show it. */
  keyId?: string;
}

/** Encodes payloads, results, checkpoints, the results of steps and signals before they leave the process. */
export interface Codec {
  /** Is stored with each value, and selects the codec that decodes it. */
  readonly name: string;
  /** Gets a value as JSON text, or the `data` of the codec before it. Return undefined to leave the text as it is. */
  encode(text: string, context: CodecContext): Encoded | undefined | Promise<Encoded | undefined>;
  decode(encoded: Encoded): string | Promise<string>;
}

/** An encoded value is this mark and an envelope. JSON never starts with it. */
export const encodedMark = "#";

export const isEncoded = (text: string | undefined): text is string => text?.[0] === encodedMark;

/** Says that a value's key is missing or invalid. Unlike a failure of a store or a vault, this does not pass with time. */
export class NoUsableKey extends Error {}

/** The clients with a codec that have not been closed. While there is one, an outbox must be told how to store its jobs. */
export const openCodingClients = new Set<unknown>();
