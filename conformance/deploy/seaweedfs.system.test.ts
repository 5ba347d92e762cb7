import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { cleanUps } from "../../server/test/clean-up.js";
import { temporaryDirectory } from "../../server/test/harness.js";
import { startSeaweedFs } from "./seaweedfs.js";

test("a SeaweedFS that never gets ready is stopped", async () => {
  const folder = temporaryDirectory();
  const program = join(folder, "weed");
  writeFileSync(program, "#!/bin/sh\nexec tail -f /dev/null\n", { mode: 0o755 });
  const { ready, stop } = await startSeaweedFs(program, folder, 1);
  cleanUps.push(stop);
  await expect(ready).rejects.toThrow("was not ready within 1 ms");
});
