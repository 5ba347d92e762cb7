// Tests which Node.js releases the server rejects.

import { expect, it } from "vitest";
import { assertSupportedNode } from "./node-version.js";

it.each(["24.24.0", "26.0.0", "26.14.9"])("rejects Node %s", (version) => {
  expect(() => assertSupportedNode(version)).toThrow(`needs Node 26.15 or newer, but this is Node ${version}`);
});

it.each(["26.15.0", "26.100.1", "27.0.0"])("accepts Node %s", (version) => {
  expect(() => assertSupportedNode(version)).not.toThrow();
});
