// Keeps a new action from going around `send`, and from leaving out what the user saw.
import { globSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import { services } from "@corvo/gen/corvo/services.js";
import { expect, test } from "vitest";

const cwd = fileURLToPath(new URL("..", import.meta.url));
const sources = globSync("**/*.{ts,tsx}", { cwd })
  .filter((path) => !path.includes(".test."))
  .map((path) => ({ path, text: readFileSync(`${cwd}/${path}`, "utf8") }));
const changes = services
  .flatMap((service) => service.methods)
  .filter((one) => one.methodKind === "unary" && one.idempotency !== MethodOptions_IdempotencyLevel.NO_SIDE_EFFECTS);

const pathsWith = (pattern: RegExp): string[] =>
  sources.flatMap(({ path, text }) => (pattern.test(text) ? path.replaceAll("\\", "/") : [])).sort();

/** The methods that change only the tab's own session. */
const ofSession = ["signIn", "signOut", "beginProviderSignIn", "finishProviderSignIn"];

test("no page calls a method that changes something through a client of its own", () => {
  const names = changes.map(({ localName }) => localName).filter((name) => !ofSession.includes(name));
  const method = `(${names.join("|")})`;
  expect(pathsWith(new RegExp(`(?<!\\bcalls)\\.${method}\\(`))).toEqual([]);
  expect(pathsWith(new RegExp(`\\{[^}]*\\b${method}\\b[^}]*\\} = createClient`))).toEqual([]);
  expect(pathsWith(new RegExp(`\\b(useQuery|useLive|callUnaryMethod)\\([^{]*\\b${method},`))).toEqual([]);
});

test("only the listed files have the means to send any request", () => {
  expect(pathsWith(/\.unary\(|\buseMutation\b|callUnaryMethod\(\w+, (call\.)?method\b/)).toEqual(["api/send.ts"]);
  expect(pathsWith(/\bfetch\(|XMLHttpRequest|sendBeacon/)).toEqual([]);
});

test("the server recognizes every change of the dashboard when it is sent again, or the change is listed here", () => {
  const isUsed = (name: string) => pathsWith(new RegExp(`\\bcall\\(\\s*[\\w.]*\\b${name},`)).length > 0;
  const used = changes.filter(({ localName }) => isUsed(localName));
  const unrecognized = used.filter(({ input }) => !("requestId" in input.field)).map(({ localName }) => localName);
  // These name the state that they want, so a repetition changes nothing.
  expect(unrecognized.sort()).toEqual(["drainNode", "issueSqsCredentials", "transferLeadership", "undrainNode"]);
});

test("every call of a method that can say what the user saw does so", () => {
  const conditions = ["seen", "ifState", "holdId", "token", "maxSignals"];
  const lacking: string[] = [];
  for (const { localName, input } of changes) {
    const offered = conditions.filter((name) => name in input.field);
    // A request that is not written in place has its fields in the lines before the call.
    const calls = new RegExp(`(?:.*\\n){0,12}.*\\bcall\\(\\s*[\\w.]*\\b${localName},[^;]*`, "g");
    for (const { path, text } of offered.length > 0 ? sources : [])
      for (const [code] of text.matchAll(calls))
        if (!new RegExp(`\\b(${offered.join("|")}|request|again)\\b`).test(code))
          lacking.push(`${localName} in ${path}`);
  }
  expect(lacking).toEqual([]);
});
