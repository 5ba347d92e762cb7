// Tests that API keys are removed from paths before they are logged.

import { expect, test } from "vitest";
import { withoutKey } from "./hide-key.js";

test.each([
  ["/api/v1/auth/keys/secret/roles", "/api/v1/auth/keys/{key_hash}/roles"],
  ["/api/v1/auth/keys/sec/ret/roles/worker", "/api/v1/auth/keys/{key_hash}/roles/worker"],
  ["/api/v1/auth/keys/sec/ret", "/api/v1/auth/keys/{key_hash}"],
  ["/api/v1/auth/keys", "/api/v1/auth/keys"],
])("%s is shown as %s", (path, shown) => expect(withoutKey(path)).toBe(shown));
