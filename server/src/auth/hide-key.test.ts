// Tests that API keys and tokens are removed from paths and queries before they are logged.

import { expect, test } from "vitest";
import { withoutKey, withoutKeyIn } from "./hide-key.js";

test.each([
  ["/api/v1/auth/keys/secret/roles", "/api/v1/auth/keys/{key_hash}/roles"],
  ["/api/v1/auth/keys/sec/ret/roles/worker", "/api/v1/auth/keys/{key_hash}/roles/worker"],
  ["/api/v1/auth/keys/sec/ret", "/api/v1/auth/keys/{key_hash}"],
  ["/api/v1/auth/keys", "/api/v1/auth/keys"],
])("%s is shown as %s", (path, shown) => expect(withoutKey(path)).toBe(shown));

test("a query loses the values of keys only", () => {
  expect(withoutKeyIn("key=a&unique_key=b&api_key=c")).toBe("key=&unique_key=b&api_key=");
  expect(withoutKeyIn("token=a&page_token=b")).toBe("token=&page_token=b");
});
