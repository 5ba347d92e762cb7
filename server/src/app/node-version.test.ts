// Tests which Node.js releases the server rejects.

import { expect, it } from "vitest";
import { assertSupportedNode } from "./node-version.js";

it("rejects a Node that is older than 26", () => {
  expect(() => assertSupportedNode("24.24.0")).toThrow("needs Node 26 or newer, but this is Node 24.24.0");
  expect(() => assertSupportedNode("26.0.0")).not.toThrow();
});
