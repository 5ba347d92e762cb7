import { Code } from "@connectrpc/connect";

/** `invalid_argument` and the like, by Connect's number. */
export const codeNames: Readonly<Record<number, string>> = Object.fromEntries(
  Object.entries(Code)
    .filter((entry): entry is [string, Code] => typeof entry[1] === "number")
    .map(([name, code]) => [code, name.replace(/([a-z])([A-Z])/g, "$1_$2").toLowerCase()]),
);
