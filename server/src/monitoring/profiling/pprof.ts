// Encodes profiles in the pprof format, so that operators can read them with the usual tools.

import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { Location, Function as PprofFunction, Profile, Sample, StringTable } from "pprof-format";

/** One stack frame as V8 reports it. Line numbers start at 0. */
export interface Frame {
  functionName: string;
  url?: string;
  lineNumber?: number;
}

/** Builds a profile in the format of `go tool pprof`. */
export class PprofBuilder {
  private readonly strings = new StringTable();
  private readonly profile: Profile;
  private readonly locations = new Map<string, number>();

  /** `types` has the name and the unit of each value in a sample. Viewers show the last one by default. */
  constructor(types: readonly (readonly [name: string, unit: string])[]) {
    const sampleType = types.map(([name, unit]) => ({
      type: this.strings.dedup(name),
      unit: this.strings.dedup(unit),
    }));
    this.profile = new Profile({ stringTable: this.strings, sampleType, timeNanos: BigInt(Date.now()) * 1_000_000n });
  }

  /** Adds a sample. Its stack starts with the innermost function. */
  add(stack: readonly Frame[], values: readonly number[]): void {
    this.profile.sample.push(
      new Sample({ locationId: stack.map((frame) => this.locationOf(frame)), value: values.map(Math.round) }),
    );
  }

  async encode(durationMs = 0): Promise<Uint8Array> {
    this.profile.durationNanos = Math.round(durationMs * 1e6);
    return await promisify(gzip)(await this.profile.encodeAsync());
  }

  private locationOf({ functionName, url = "", lineNumber = -1 }: Frame): number {
    const name = functionName || "(anonymous)";
    const key = `${name} ${url} ${lineNumber}`;
    const known = this.locations.get(key);
    if (known !== undefined) return known;
    const id = this.locations.size + 1;
    const line = lineNumber + 1;
    const text = this.strings.dedup(name);
    const filename = this.strings.dedup(url.startsWith("file:") ? fileURLToPath(url) : url);
    this.profile.function.push(new PprofFunction({ id, name: text, systemName: text, filename, startLine: line }));
    this.profile.location.push(new Location({ id, line: [{ functionId: id, line }] }));
    this.locations.set(key, id);
    return id;
  }
}
