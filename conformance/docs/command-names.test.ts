// Checks that the documentation and the product's messages mention only commands that exist, by their taught names.
import { globSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { commands } from "../../packages/cli/src/commands/index.js";
import { isGroup, leaves, taughtName } from "../../packages/cli/src/core/command.js";
import { root } from "./pages.js";

const taught = new Set(["help", ...leaves(commands).map(taughtName)]);
const nouns = new Set(commands.filter(isGroup).map(({ name }) => name));

/** Texts that look like a command, but are prose, internal labels or the arguments of other programs. */
const notCommands =
  /from corvo import|[Pp]ackage corvo|corvo (derived|signing|peer|session|node|executable|is)\b|(install|upgrade) corvo|python -m corvo|corvo(?= corvo )/g;

/** Returns the commands in a text that are not taught, such as `corvo queues`. */
function untaught(text: string): string[] {
  // The dashboard builds its commands from words, as in `corvo("queue", "pause", name)`.
  const plain = text
    .replace(notCommands, "")
    .replace(
      /\bcorvo\(\s*(?:\.\.\.\[)?"([\w-]+)"(?:,\s*"([\w-]+)")?/g,
      (_, first, second = "") => ` corvo ${first} ${second};`,
    );
  const mention =
    /(?<=^|[\s"'`(]|bin\/)corvo (?:(?:--server|--api-key|--context|--namespace|-n) \S+ )*([a-z][a-z-]+)(?![\w./:=-]\w)(?: ([a-z][\w.-]*\w))?/gm;
  return [...plain.matchAll(mention)].flatMap(([, first, second]) => {
    if (!nouns.has(first)) return taught.has(first) ? [] : `corvo ${first}`;
    return second === undefined || taught.has(`${first} ${second}`) ? [] : `corvo ${first} ${second}`;
  });
}

test("the check finds legacy names, long forms of short names and unknown commands", () => {
  const text = `Run \`corvo queues\`, corvo job retry, bin/corvo -n acme keys list or corvo("queue", "stop", name).
    These are right: corvo retry it, \`corvo queue\`, corvo queue pause mail.`;
  expect(untaught(text)).toEqual(["corvo queues", "corvo job retry", "corvo keys", "corvo queue stop"]);
});

test("documentation and messages use the taught name of every command", () => {
  const paths = globSync(
    [
      "{README,ARCHITECTURE}.md",
      "{docs,examples,packages,sdks}/**/*.md",
      "deploy/**/*.{md,yaml,yml,json,txt,tpl,service}",
      "proto/**/*.proto",
      "{server,packages/*,sdks/typescript}/src/**/*.{ts,tsx}",
      "sdks/python/src/**/*.py",
      "sdks/go/{.,internal/*}/*.go",
    ],
    {
      cwd: root,
      exclude: ["**/node_modules", "**/dist", "**/*[._]test.*", "docs/sdk", "docs/migration/corvo-0.3.md"],
    },
  );
  expect(paths.length).toBeGreaterThan(500);
  const found = paths.flatMap((path) => {
    const text = readFileSync(root + path, "utf8");
    const shown = /^(server|packages)\/.*\.tsx?$/.test(path) ? text.replace(/^\s*(\/\/|\/?\*).*/gm, "") : text;
    return untaught(shown).map((command) => `${path}: ${command}`);
  });
  expect(found).toEqual([]);
});
