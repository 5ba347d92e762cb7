// Tests how a node remembers when its single sign-on flags changed.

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
