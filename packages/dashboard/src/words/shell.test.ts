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
  expect(corvo("clear", "mail", ...flag("y", true), ...flag("quiet", false))).toBe("corvo clear mail -y");
});
