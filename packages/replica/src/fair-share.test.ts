// Tests that one busy client cannot delay the commands of the others, and that no client has its commands reordered.

import { expect, test } from "vitest";
import type { Command } from "./commands.js";
import { FairShare } from "./fair-share.js";

const command = (client: string | undefined, n = 0, bytes = 200): Command => ({
  verb: n,
  flags: 0,
  namespace: "",
  principal: "",
  requestHash: undefined,
  body: new Uint8Array(bytes),
  client,
});

/**
 * A node in virtual time: an entry costs a sync of 1,000 µs and 4 µs per command. Entries are processed one after the
 * other.
 */
function latencies(flood: number, fair: FairShare | undefined): number[] {
  const found: number[] = [];
  let nowUs = 0;
  let entry: { client: string | undefined; sinceUs: number }[] = [];
  const submit = (client: string): void => {
    const one = command(client);
    if (!fair || fair.admit(one, undefined, nowUs / 1000)) entry.push({ client, sinceUs: nowUs });
    else waitingSince.push([client, nowUs]);
  };
  const waitingSince: [string, number][] = [];
  for (let round = 0; round < 100; round++) {
    if (round === 3) found.length = 0; // The first rounds do not count, because a lone client is not limited.
    // The flooding client has this many open calls. The other one calls now and then.
    const open = entry.filter(({ client }) => client === "flood").length + waitingSince.length;
    for (let i = open; i < flood; i++) submit("flood");
    submit("calm");
    const going = entry;
    entry = [];
    fair?.next(nowUs / 1000, (one) => {
      const at = waitingSince.findIndex(([client]) => client === one.client);
      entry.push({ client: one.client, sinceUs: waitingSince.splice(at, 1)[0][1] });
    });
    nowUs += 1000 + going.length * 4;
    for (const { client, sinceUs } of going) if (client === "calm") found.push(nowUs - sinceUs);
  }
  return found.sort((a, b) => a - b);
}
const p99 = (values: number[]): number => values[Math.floor(values.length * 0.99)];

test("while one client floods, another one's p99 less than doubles; without shares it would not", () => {
  const calm = p99(latencies(0, new FairShare(200)));
  expect(p99(latencies(2_000, new FairShare(200)))).toBeLessThan(2 * calm);
  expect(p99(latencies(2_000, undefined))).toBeGreaterThan(5 * calm);
});

test("who is alone is not held up; commands without a client never are", () => {
  const fair = new FairShare(2);
  for (let i = 0; i < 10; i++) expect(fair.admit(command("a"), undefined, 0)).toBe(true);
  for (let i = 0; i < 10; i++) expect(fair.admit(command(undefined), undefined, 0)).toBe(true);
});

test("a client's commands stay in their order; lines are served in turns; who is gone frees its place", () => {
  const fair = new FairShare(2);
  const went: string[] = [];
  const say = (one: Command): void => void went.push(`${one.client}${one.verb}`);
  for (let n = 0; n < 2; n++) fair.admit(command("b", n), undefined, 0);
  for (let n = 0; n < 5; n++) if (fair.admit(command("a", n), undefined, 0)) say(command("a", n));
  for (let n = 2; n < 5; n++) fair.admit(command("b", n), undefined, 0);
  expect(went).toEqual(["a0", "a1"]);
  expect([fair.waiting, fair.waitingOf("a"), fair.waitingOf("b")]).toEqual([6, 3, 3]);
  fair.next(0, say);
  expect(went.slice(2)).toEqual(["b2", "a2", "b3", "a3"]);
  fair.next(0, say);
  expect(went.slice(6)).toEqual(["b4", "a4"]);
  expect(fair.waiting).toBe(0);
  fair.next(5_000, say);
  for (let n = 0; n < 5; n++) expect(fair.admit(command("a", n), undefined, 5_000)).toBe(true);
});

test("bytes count too", () => {
  const fair = new FairShare(1000, 10_000);
  fair.admit(command("b"), undefined, 0);
  expect(fair.admit(command("a", 0, 9_999), undefined, 0)).toBe(true);
  expect(fair.admit(command("a", 1, 9_999), undefined, 0)).toBe(true);
  expect(fair.admit(command("a", 2, 1), undefined, 0)).toBe(false);
});

test("clients whose commands each fill an entry take turns, and those that an entry has left out come first", () => {
  const fair = new FairShare(1000, 10_000, 1000, 500);
  for (const client of "aaabbc") fair.admit(command(client, 0, 500), undefined, 0);
  const next = (): string => {
    let clients = "";
    fair.next(0, ({ client }) => (clients += client));
    return clients;
  };
  expect([next(), next(), next()]).toEqual(["a", "b", "c"]);
  fair.putBack([{ command: command("c", 0, 500), reply: undefined }]);
  expect([next(), next(), next(), next()]).toEqual(["c", "a", "b", ""]);
});

test("waiting commands keep their order when each of them begins an entry", () => {
  const fair = new FairShare(256, 1000, 1000, 1000);
  for (let n = 0; n < 6; n++) fair.admit(command("a", n, n === 0 ? 1000 : 1), undefined, 0);
  const added: number[] = [];
  const add = ({ verb }: Command): void => {
    fair.next(0, add);
    added.push(verb);
  };
  fair.next(0, add);
  expect(added).toEqual([1, 2, 3, 4, 5]);
});
