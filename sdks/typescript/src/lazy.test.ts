import { expect, test, vi } from "vitest";
import { lazy } from "./lazy.js";

test.each<[string, (object: { a?: number }) => unknown, unknown]>([
  ["reading", (object) => object.a, 1],
  ["a search", (object) => "a" in object, true],
  ["a copy", (object) => ({ ...object }), { a: 1 }],
  ["writing", (object) => Object.assign(object, { a: 2 }).a, 2],
])("a lazy object is made once, by %s", (_, use, expected) => {
  const make = vi.fn(() => ({ a: 1 }));
  const object = lazy(make);
  expect(make).not.toHaveBeenCalled();
  expect([use(object), use(object)]).toEqual([expected, expected]);
  expect(make).toHaveBeenCalledOnce();
});
