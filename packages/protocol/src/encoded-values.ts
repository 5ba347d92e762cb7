// The mark of a value that an SDK's codec has encoded, such as an encrypted payload.
//
// An encoded value takes the place of the JSON text in its field. It is `#` followed by an envelope, a JSON object that only
// the SDKs read. JSON never starts with `#`, so no data of a user can look encoded. Because the mark is a part of the text,
// it follows the value wherever the engine copies it, such as from a child's result into its parent's step.

import { trimAscii } from "./ascii.js";

export const encodedMark = "#";
const markByte = encodedMark.charCodeAt(0);

/** Reports whether the text of a payload, result, checkpoint or signal is encoded. */
export function isEncoded(buf: Uint8Array, start = 0, end = buf.length): boolean {
  return end > start && buf[start] === markByte;
}

/** Returns the name under which REST and exports have the envelope of a field's encoded value. */
export function encodedName(name: string): string {
  return `encoded_${name}`;
}

/** Returns a value as a member of a JSON object, such as `"result":7`, or `"encoded_result":` and its envelope. */
export function jsonMember(name: string, text: string): string {
  return text.startsWith(encodedMark)
    ? `"${encodedName(name)}":${text.slice(1)}`
    : `"${name}":${trimAscii(text) || "null"}`;
}

/** Says what has happened to an encoded value, as in `encrypted with key "acme-1", and offloaded`. */
export function describeEnvelope(envelope: unknown): string {
  const { codecs } = Object(envelope);
  const steps = (Array.isArray(codecs) ? codecs : []).map((codec) => {
    const { name, key_id: keyId } = Object(codec);
    const what = name === "encryption" ? "encrypted" : name === "offload" ? "offloaded" : `encoded by ${name}`;
    return keyId ? `${what} with key ${JSON.stringify(keyId)}` : what;
  });
  return steps.join(", and ") || "encoded";
}

/** Describes the text of a field if it is encoded, and otherwise returns undefined. */
export function describeEncoded(text: string): string | undefined {
  return text.startsWith(encodedMark) ? describeEnvelope(JSON.parse(text.slice(1))) : undefined;
}
