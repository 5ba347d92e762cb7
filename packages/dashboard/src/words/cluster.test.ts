import { expect, test } from "vitest";
import { namespaceList } from "./cluster.js";

test("a long list of namespaces is shortened", () => {
  expect(namespaceList([])).toBe("none yet");
  expect(namespaceList(["acme", "default"])).toBe("acme, default");
  expect(namespaceList([..."abcdefghij"])).toBe("a, b, c, d, e, f, g, h and 2 more");
});
