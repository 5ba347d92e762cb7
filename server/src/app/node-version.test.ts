// Tests which Node.js releases the server rejects or warns about.

import { expect, it } from "vitest";
import { assertSupportedNode, saferNode } from "./node-version.js";

it.each([
  ["24.2.0", "24.14.1"],
  ["25.1.0", "25.8.2"],
  ["24.24.0", undefined],
  ["26.0.0", undefined],
])("for Node %s, the safer release is %s", (version, safer) => {
  expect(saferNode(version)).toBe(safer);
});

it("rejects a Node that is older than 24", () => {
  expect(() => assertSupportedNode("22.22.2")).toThrow("needs Node 24 or newer, but this is Node 22.22.2");
  expect(() => assertSupportedNode("24.0.0")).not.toThrow();
});
