import { expect, test } from "vitest";
import { packedReadme } from "./readme.mjs";

test.each(["python", "typescript"])("the packed README for %s has no links into a clone", (language) => {
  const path = `sdks/${language}/README.md`;
  const linked = packedReadme(path, "https://example.com/blob/v1/");
  expect(linked).toContain(`[tutorial](https://example.com/blob/v1/docs/get-started/${language}.md)`);
  expect(packedReadme(path, "")).toContain("see the tutorial.");
  for (const text of [linked, packedReadme(path, "")]) expect(text).not.toContain("](.");
});
