import * as fc from "fast-check";
import { expect, it } from "vitest";
import { checkProperty } from "../test/property.js";
import { isBlank, isNamed } from "./json-fields.js";

const written = [
  "a",
  "n",
  "é",
  "/",
  "\\/",
  "\\n",
  "\\t",
  '\\"',
  "\\\\",
  "\\u0061",
  "\\u006E",
  "\\u006e",
  "\\u00e9",
  "\\u000a",
];
const name = fc.array(fc.constantFrom(...written), { maxLength: 2 }).map((parts) => parts.join(""));

it("compares names as JSON.parse reads them", async () => {
  const holds = (one: string, other: string): boolean => {
    const [read, wanted] = [one, other].map((text) => JSON.parse(`"${text}"`) as string);
    const buf = Buffer.from(`"${one}"`);
    return isNamed(buf, 1, buf.length - 1, read) && isNamed(buf, 1, buf.length - 1, wanted) === (read === wanted);
  };
  await checkProperty(fc.property(name, name, holds), 3000);
});

it("does not take NUL for white space", () => {
  expect([0, 0x20].map((byte) => isBlank(Uint8Array.of(byte), 0, 1))).toEqual([false, true]);
});
