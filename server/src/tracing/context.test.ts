import fc from "fast-check";
import { expect, it } from "vitest";
import { isTraceparent } from "./context.js";
import { contextOfBytes, contextOfText } from "./context-bytes.js";

/** The definition, from https://www.w3.org/TR/trace-context/#traceparent-header-field-values. */
const wellFormed = /^(?!ff)[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}$/;
const base = fc.constantFrom(
  "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
  `f0-${"0".repeat(31)}1-${"0".repeat(15)}1-00`,
);
const change = fc.tuple(fc.nat(55), fc.constantFrom("", "0", "f", "-", "g", "A", "é", "\n", "00"));

it("agrees with the pattern for each byte at each place", () => {
  const wrong: number[][] = [];
  for (let at = 0; at < 55; at++)
    for (let byte = 0; byte < 256; byte++) {
      const bytes = Buffer.from("0f-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01").fill(byte, at, at + 1);
      if ((contextOfBytes(bytes) !== undefined) !== wellFormed.test(bytes.toString("latin1"))) wrong.push([at, byte]);
    }
  expect(wrong).toEqual([]);
});

it("accepts the same texts as the pattern of a trace context", () => {
  const agrees = (text: string, [at, letters]: [number, string]): boolean => {
    const changed = text.slice(0, at) + letters + text.slice(at + 1);
    const is = wellFormed.test(changed);
    return isTraceparent(changed) === is && (contextOfText(changed) !== undefined) === is;
  };
  fc.assert(fc.property(base, change, agrees), { numRuns: 5000 });
});
