// Tests how the last use of API keys is recorded.

import { expect, it, vi } from "vitest";
import type { Directory } from "./key-directory.js";
import { noteUsedKeys } from "./key-use.js";

it("the use of all keys is recorded, in commands of 1,000", () => {
  const keys = Array.from({ length: 2001 }, (_, i) => ({ keyHash: String(i), used: true }));
  const call = vi.fn(async () => new Uint8Array(0));
  noteUsedKeys({ identities: () => keys } as unknown as Directory, { call });
  expect([call.mock.calls.length, keys.filter(({ used }) => used)]).toEqual([3, []]);
});
