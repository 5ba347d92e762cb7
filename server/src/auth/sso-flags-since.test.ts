// Tests how a node remembers when its single sign-on flags changed.

import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { temporaryDirectory } from "../../test/harness.js";
import type { SsoSettings } from "../config/sso-settings.js";
import type { Log } from "../util/log.js";
import { flagsSinceMs } from "./sso-flags-since.js";

it("flags that are changed back count as changed, also without an issuer", async () => {
  const dir = temporaryDirectory();
  const times: number[] = [];
  for (const [i, defaultRole] of ["readonly", "", "readonly", "readonly"].entries())
    times.push(await flagsSinceMs(dir, { issuer: "", defaultRole } as SsoSettings, 100 + i, {} as Log));
  expect(times).toEqual([0, 101, 102, 102]);
});

it("does not replace a file that it cannot read", async () => {
  const dir = temporaryDirectory();
  symlinkSync(dir, join(dir, "sso-flags")); // Reading a directory fails, but the link could be replaced.
  await expect(flagsSinceMs(dir, {} as SsoSettings, 100, {} as Log)).rejects.toThrow("EISDIR");
});
