// The parts of a message that both sending and receiving need: its IDs, its attributes and their digest.

import { hash } from "node:crypto";
import { limits, parseJobId, quoted } from "@corvo/protocol";
import { SqsError } from "@corvo/transport";
import { type Input, invalidParameter, isObject, mapEntries, optionalText } from "./input.js";

export interface MessageAttribute {
  readonly name: string;
  readonly type: string;
  readonly value: Uint8Array;
}

/** Writes the digits of a job's ID as a UUID, which some clients parse. Six zeros fill it up. */
export function messageIdOf(id: string): string {
  return `${id.slice(4, 12)}-${id.slice(12, 16)}-${id.slice(16, 20)}-${id.slice(20, 24)}-${id.slice(24)}000000`;
}

/** The number has a fixed width, so it also sorts as text. */
export function sequenceNumberOf(jobId: string): string {
  return `${parseJobId(jobId)!.seq40}`.padStart(20, "0");
}

/** SQS allows the characters of XML. That excludes half of a surrogate pair, which UTF-8 could not keep. */
export function checkCharacters(text: string, what: string): void {
  const found = /[^\t\n\r -\uD7FF\uE000-\uFFFD\u{10000}-\u{10FFFF}]/u.exec(text);
  if (found === null) return;
  const code = found[0].charCodeAt(0).toString(16).toUpperCase().padStart(4, "0");
  const message = `${what} contains the character U+${code}, which is not allowed. Encode binary data, for example as Base64.`;
  throw new SqsError("InvalidMessageContents", message);
}

export function isBinary(type: string): boolean {
  return type.startsWith("Binary");
}

/** Reads `MessageAttributes` or `MessageSystemAttributes`, and sorts them by name. */
export function readMessageAttributes(input: Input, parameter: string): MessageAttribute[] {
  if (input[parameter] === undefined) return [];
  const entries = mapEntries(input, parameter);
  if (entries.length > limits.sqsAttributesMax)
    throw invalidParameter(
      parameter,
      `the message has ${entries.length} attributes, but the limit is ${limits.sqsAttributesMax}`,
    );
  return entries.sort(([a], [b]) => (a < b ? -1 : 1)).map(([name, given]) => readAttribute(parameter, name, given));
}

function readAttribute(parameter: string, name: string, given: unknown): MessageAttribute {
  const invalid = (rule: string): SqsError => invalidParameter(parameter, `the attribute ${quoted(name)} ${rule}`);
  if (name.length > 256 || !/^(?!aws\.|amazon\.)[\w-]+(\.[\w-]+)*$/i.test(name))
    throw invalid(
      "needs a name of up to 256 letters, digits, -, _ and single inner dots, without AWS. or Amazon. at its start",
    );
  if (!isObject(given)) throw invalid("must be an object");
  const type = optionalText(given, "DataType") ?? "";
  if (Buffer.byteLength(type) > 256 || !/^(String|Number|Binary)(\..+)?$/.test(type))
    throw invalid("needs the DataType String, Number or Binary, which a dot and a label can follow");
  const field = isBinary(type) ? "BinaryValue" : "StringValue";
  const text = optionalText(given, field);
  if (text === undefined) throw invalid(`needs a ${field} that is not empty`);
  checkCharacters(type + text, `The attribute ${quoted(name)}`);
  if (isBinary(type) && !/^[A-Za-z0-9+/]{2,}={0,2}$/.test(text)) throw invalid("needs a BinaryValue in Base64");
  if (type.startsWith("Number") && !/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(text))
    throw invalid("must be a number");
  return { name, type, value: Buffer.from(text, isBinary(type) ? "base64" : "utf8") };
}

/** Returns the digest that clients compare with their own, or undefined without attributes. They must be sorted by name. */
export function md5OfAttributes(attributes: readonly MessageAttribute[]): string | undefined {
  if (attributes.length === 0) return undefined;
  const parts = attributes.flatMap(({ name, type, value }) => [
    ...withLength(Buffer.from(name)),
    ...withLength(Buffer.from(type)),
    Uint8Array.of(isBinary(type) ? 2 : 1),
    ...withLength(value),
  ]);
  return hash("md5", Buffer.concat(parts));
}

function withLength(bytes: Uint8Array): Uint8Array[] {
  const length = Buffer.allocUnsafe(4);
  length.writeUInt32BE(bytes.length);
  return [length, bytes];
}
