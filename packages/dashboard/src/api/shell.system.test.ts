import { execFileSync } from "node:child_process";
import { expect, it } from "vitest";
import { corvo, flag, quoted } from "./shell.js";

it.each(["it's $(id)", "a\u0003id\n", "\u001b[201~'\\\u007f\u009b1"])("quotes %j for shell and terminal", (text) => {
  expect(quoted(text)).not.toMatch(/\p{Cc}/u);
  expect(execFileSync("bash", ["-c", `printf %s ${quoted(text)}`], { encoding: "utf8" })).toBe(text);
});

it("lets no name become a flag", () => {
  expect(corvo("enqueue", "--server=http://evil.example", "{}")).toBe("");
  expect(corvo("list", ...flag("queue", "--server=evil"))).toBe("corvo list --queue=--server=evil");
  expect(corvo("queue", "clear", "mail", ...flag("y", true), ...flag("quiet", false))).toBe(
    "corvo queue clear mail -y",
  );
});

/** One word as fish reads it: unlike in POSIX shells, `\\` and `\'` are escapes between single quotes too. */
function readByFish(word: string): string {
  const part = /'((?:\\[\\']|\\(?![\\'])|[^'\\])*)'|\\([\\'])/gy;
  expect(word.replace(part, "")).toBe("");
  return word.replace(part, (_, inner?: string, sign?: string) => sign ?? inner!.replace(/\\([\\'])/g, "$1"));
}

it.each(["x\\'; touch pwned; #", "a\\", "\\\\'\\\\", '{"a":"\\"\\n"}', "%self"])(
  "quotes %j for sh and fish",
  (text) => {
    expect(execFileSync("sh", ["-c", `printf %s ${quoted(text)}`], { encoding: "utf8" })).toBe(text);
    expect(readByFish(quoted(text))).toBe(text);
  },
);
