import { expect, it } from "vitest";
import { jsonLines } from "./json-lines.js";

it("writes one value a line, and keeps each as it was written", () => {
  const text = `{"id":9007199254740993,"to":["a, \\"b\\"",{"c":1.50}],"none":{},"x":null}`;
  const lines = jsonLines(text);
  const shown = lines.map(
    ({ depth, key, value, comma }) => `${"  ".repeat(depth)}${key ? `${key}: ` : ""}${value}${comma ? "," : ""}`,
  );
  expect(shown).toEqual([
    "{",
    '  "id": 9007199254740993,',
    '  "to": [',
    '    "a, \\"b\\"",',
    "    {",
    '      "c": 1.50',
    "    }",
    "  ],",
    '  "none": {},',
    '  "x": null',
    "}",
  ]);
  expect(lines[5].path).toBe("to[1].c");
  expect([lines[2].items, lines[2].end]).toEqual([2, 7]);
  expect(JSON.parse(shown.join(""))).toEqual(JSON.parse(text));
});

it("reads documents that are a single value", () => {
  expect(jsonLines(' "x" ').map(({ value }) => value)).toEqual(['"x"']);
});
