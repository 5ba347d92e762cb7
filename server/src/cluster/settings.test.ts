// Tests how the flags of all nodes are combined, and how their differences are reported.

import { expect, test } from "vitest";
import { resolveServerOptions } from "../config/options.js";
import type { Membership } from "./membership.js";
import { deletionSettings, type SettingsDeps, settingDifferences } from "./settings.js";

/** Returns what each node of a cluster knows. One more node has joined, but has not reported its flags yet. */
function cluster(...flags: Record<string, string>[]): SettingsDeps[] {
  const all = flags.map((given, id) => resolveServerOptions({ ...given, "node-id": `n${id}` }, {}));
  const records = all.map(({ nodeId, sharedFlags }, id) => ({ id, name: nodeId, settings: sharedFlags }));
  const nodes = { all: () => [...records, { id: 9, name: "new", settings: {} }] };
  const loggedRetention = { generalMs: 0, completedMs: 0, deadMs: 0, cancelledMs: 0 };
  return all.map((options, id) => ({
    options,
    shards: [
      { membership: { self: { id }, nodes } as unknown as Membership, replica: { engine: { loggedRetention } } },
    ],
  }));
}

test("every node uses the longest periods, the largest size limit and the earliest erasure", () => {
  const nodes = cluster(
    { retention: "2s", "retention-completed": "0s", "retention-dead": "1m", "retention-max-bytes": "1MB" },
    { retention: "5s", "retention-completed": "0s", "retention-max-bytes": "2MB", "erase-within": "9s" },
  );
  for (const node of nodes)
    expect(deletionSettings(node)).toEqual({
      retention: 5000,
      "retention-completed": 0,
      "retention-dead": 60_000,
      "retention-cancelled": 5000,
      "retention-max-bytes": 2_000_000,
      "erase-within": 9000,
      "backup-retention": 7 * 86_400_000,
    });
});

test("a different retention of the continuous backup is reported, and the longest applies", () => {
  const backup = { "backup-url": "s3://acme", "backup-key": "ab".repeat(32) };
  for (const node of cluster(backup, { ...backup, "backup-retention": "30d" }))
    expect(settingDifferences(node)).toEqual([
      { flag: "backup-retention", values: { n0: "not set", n1: "30d" }, effective: "30d" },
    ]);
});

test("a size limit applies only if all nodes have one", () => {
  const [node] = cluster({ "retention-max-bytes": "50GiB" }, {});
  expect(settingDifferences(node)).toEqual([
    { flag: "retention-max-bytes", values: { n0: "50GiB", n1: "0" }, effective: "0" },
  ]);
});

test("other spellings, addresses and secrets are not reported", () => {
  const [node] = cluster({ retention: "7d", bind: ":1", "admin-password": "a-secret-password" }, {});
  expect(settingDifferences(node)).toEqual([]);
});

test("long values that differ only at their end are reported in a short form", () => {
  const origins = (last: string) => ({ "cors-origins": "https://shop.example,".repeat(500) + last });
  const differences = settingDifferences(cluster(origins("https://a.example"), origins("https://b.example"))[0]);
  expect(differences).toMatchObject([{ flag: "cors-origins", effective: "" }]);
  expect(differences[0].values.n0.length).toBeLessThan(100);
});
