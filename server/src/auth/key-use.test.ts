import { expect, it, vi } from "vitest";
import type { ReplicaAccess } from "../shards/interfaces.js";
import type { Directory } from "./key-directory.js";
import { noteUsedKeys } from "./key-use.js";

it("the use of all keys is recorded, in commands of 1,000", () => {
  const keys = Array.from({ length: 2001 }, (_, i) => ({ keyHash: String(i), used: true }));
  const submit = vi.fn();
  noteUsedKeys({ identities: () => keys } as unknown as Directory, { submit } as unknown as ReplicaAccess);
  expect([submit.mock.calls.length, keys.filter(({ used }) => used)]).toEqual([3, []]);
});
