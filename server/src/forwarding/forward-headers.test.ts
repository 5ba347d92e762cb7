// Tests that forwarded HTTP/1.1 headers are valid in HTTP/2.

import { expect, test } from "vitest";
import { withoutConnection } from "./forward-headers.js";

test("a header that was repeated with an empty value stays valid for HTTP/2", () => {
  expect(withoutConnection({ "x-corvo-saml-namespace": "acme, " })).toEqual({ "x-corvo-saml-namespace": "acme," });
});
