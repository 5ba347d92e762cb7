import { expect, it } from "vitest";
import { saferNode } from "./node-version.js";

it.each([
  ["20.19.5", "20.20.2"],
  ["20.20.2", undefined],
  ["22.9.0", "22.22.2"],
  ["23.11.1", "24.14.1"],
  ["24.24.0", undefined],
  ["26.0.0", undefined],
])("for Node %s, the safer release is %s", (version, safer) => {
  expect(saferNode(version)).toBe(safer);
});
