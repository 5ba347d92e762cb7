import { skipToken } from "@connectrpc/connect-query";
import { skipToken as ofReactQuery } from "@tanstack/react-query";
import { expect, test } from "vitest";

// With two copies, a query that shall be skipped runs and fails. `package.json` therefore pins that of react-query.
test("both query libraries use one copy of @tanstack/query-core", () => {
  expect(skipToken).toBe(ofReactQuery);
});
