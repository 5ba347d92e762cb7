// Tests which resolver looks up a webhook's host name, and that system lookups run one at a time.

import { Resolver } from "node:dns/promises";
import { setImmediate as nextTurn } from "node:timers/promises";
import { promisify } from "node:util";
import { afterEach, expect, it, vi } from "vitest";
import { type Lookup, tenantsLookup } from "./names.js";

afterEach(() => void vi.restoreAllMocks());

function lookups(allowPrivate: boolean) {
  const system = vi.fn<Lookup>();
  const find = promisify(tenantsLookup(allowPrivate, 10_000, system));
  return { system, find: (name: string) => find(name, { all: true }).catch(({ message }) => message) };
}

it("the system gets one name at a time, and none whose attempt is over", async () => {
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  const { system, find } = lookups(true);
  const found = [find("slow.example"), find("second.example")];
  await nextTurn();
  now.mockReturnValue(10_001);
  system.mock.calls[0][2](null, []);
  expect(await Promise.all(found)).toEqual([
    [],
    "the DNS lookup of second.example timed out while waiting for other lookups",
  ]);
  expect(system).toHaveBeenCalledOnce();
});

it("public names go to DNS directly", async () => {
  const none = Object.assign(new Error(), { code: "ENOTFOUND" });
  vi.spyOn(Resolver.prototype, "resolve4").mockRejectedValue(none);
  vi.spyOn(Resolver.prototype, "resolve6").mockResolvedValueOnce(["2606::1"]).mockRejectedValue(none);
  const { system, find } = lookups(false);
  expect(await find("a.example")).toEqual([{ address: "2606::1", family: 6 }]);
  expect(await find("b.example")).toBe("cannot resolve b.example in DNS (ENOTFOUND)");
  expect(system).not.toHaveBeenCalled();
});
