import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { Profile } from "pprof-format";
import { expect } from "vitest";
import { proving } from "../../tools/scale.js";
import type { Reader } from "./reader.js";

export const pprofNote =
  "an ordinary run decodes the profile with a library, and only `npm run prove` uses `go tool pprof`";

/** Checks that a file is a pprof profile. Go compiles `go tool pprof` at its first use, which takes minutes. */
export async function expectProfile(reader: Reader, file: string): Promise<void> {
  const { sampleType, stringTable } = Profile.decode(gunzipSync(readFileSync(join(reader.folder, file))));
  const units = sampleType.map(({ unit }) => stringTable.strings[Number(unit)]);
  expect(units).toContain(file.endsWith("cpu.prof") ? "nanoseconds" : "bytes");
  if (proving) expect(await reader.type(`go tool pprof -top ${file}`)).toMatch(/flat +flat%/);
}
