import { type DescMessage, ScalarType } from "@bufbuild/protobuf";
import {
  ClaimTaskRequestSchema,
  CreateTaskRequestSchema,
  SubmitResultRequestSchema,
} from "@corvo/gen/codeq/v1/task_pb.js";
import { expect, test } from "vitest";
import { decode, encode } from "../rpc/messages.js";
import { type ReadUsual, readClaim, readCreate, readRequest, readResult } from "./read-requests.js";
import { limitTexts } from "./short-fields.js";

const task = { command: "é", payloadJson: '"ü"', priority: -1, webhook: "w", maxAttempts: 2, idempotencyKey: "k" };
const cases: [name: string, type: DescMessage, usual: ReadUsual<object>, request: object][] = [
  ["create", CreateTaskRequestSchema, readCreate, { ...task, runAt: "t", delaySeconds: 3 }],
  ["claim", ClaimTaskRequestSchema, readClaim, { commands: ["a", "a", "é", ""], leaseSeconds: 1, waitSeconds: 2 }],
  ["result", SubmitResultRequestSchema, readResult, { id: "i", status: "FAILED", resultJson: "{}", error: "e" }],
];

/** The request with all bytes as text, or the error. */
function outcome(read: () => object): unknown {
  try {
    return Object.entries(read())
      .map(([name, value]) => [name, value instanceof Uint8Array ? Buffer.from(value).toString() : value])
      .sort();
  } catch (cause) {
    return String(cause);
  }
}

function limited(type: DescMessage, bytes: Uint8Array): object {
  const request = decode(type, bytes);
  limitTexts(type, request);
  return request;
}

test.each(cases)("%s is read as protobuf-es reads it, also if it is damaged or unusual", (_, type, usual, request) => {
  const bytes = encode(type, request as never);
  expect(usual(bytes)).toBeDefined();
  const variants = [
    bytes,
    Uint8Array.of(...bytes, ...bytes),
    Uint8Array.of(0x0a, 4, ...Buffer.from("\ufeffa")),
    Uint8Array.of(0x0a, 2, ...Buffer.from("é")),
    Uint8Array.of(0x0a, 1, "é".charCodeAt(0)),
    Uint8Array.of(...bytes, 0x2a, 3, 0x0a, 1, 0x61),
    ...type.fields
      .filter(({ scalar }) => scalar === ScalarType.STRING)
      .flatMap(({ localName, fieldKind }) =>
        [256, 257, 2049].map((chars) => {
          const long = "x".repeat(chars);
          return encode(type, { [localName]: fieldKind === "list" ? [long] : long } as never);
        }),
      ),
    ...Array.from(bytes, (_, at) => bytes.slice(0, at)),
    ...[0, 0x08, 0x7a, 0xff].flatMap((byte) =>
      Array.from(bytes, (_, at) => bytes.map((b, i) => (i === at ? byte : b))),
    ),
  ];
  for (const one of variants)
    expect(
      outcome(() => readRequest(type, usual, one)),
      one.join(),
    ).toEqual(outcome(() => limited(type, one)));
});
