// Tests the limits on archive lookups, and what happens when a lookup fails or its caller loses access.

import { setImmediate as nextTurn } from "node:timers/promises";
import { Verb } from "@corvo/protocol";
import type { VisitRecord } from "@corvo/storage";
import { expect, it, vi } from "vitest";
import type { Command, Reply } from "./commands.js";
import { LookupSubmitter } from "./lookup-submitter.js";

/** Creates a submitter whose commands have this many dependencies. The test decides when each lookup ends. */
function submitter(dependencies = 1) {
  const lookups: { visit: VisitRecord; end: () => void }[] = [];
  const added: Reply[] = [];
  const refusals: string[] = [];
  const engine = { dependencies: () => Array.from({ length: dependencies }, (_, i) => 2 ** 40 + i) };
  const findEach = (_: unknown, visit: VisitRecord) => new Promise<void>((end) => lookups.push({ visit, end }));
  const soon = vi.fn((run: () => void) => run());
  const host = { add: (_: Command, reply: Reply) => added.push(reply), notServing() {}, soon };
  const to = new LookupSubmitter(engine as never, { findEach } as never, host as never);
  const submit = (namespace: string, mayContinue?: () => boolean): void =>
    to.submit({ verb: Verb.ENQUEUE, namespace, body: new Uint8Array(0), mayContinue } as Command, {
      respond() {},
      reject: ({ message }) => refusals.push(message),
    });
  return { lookups, soon, added, refusals, submit };
}

it("a lookup stops when its caller loses access, and its command is refused also if access returns", async () => {
  const { lookups, added, refusals, submit } = submitter();
  let may = true;
  submit("a", () => may);
  const record = { seq: 1, place: { segment: 0, offset: 0 }, bytes: new Uint8Array(0), isValue: false };
  expect(lookups[0].visit(record)).toBe(true);
  may = false;
  expect(lookups[0].visit(record)).toBe(false);
  may = true;
  await nextTurn(lookups[0].end());
  expect([added, refusals]).toEqual([[], ["Your permissions changed while the request was waiting. Try again."]]);
});

it("a namespace has three lookups at a time, and others do not wait for it", async () => {
  const { lookups, soon, submit } = submitter();
  for (const namespace of "aaaaab") submit(namespace);
  expect(lookups).toHaveLength(4);
  await nextTurn(lookups[0].end());
  expect(lookups).toHaveLength(5);
  expect(soon).toHaveBeenCalledOnce(); // The next lookup is deferred.
});

it("a command that its lookup has made large keeps its place until it is answered", async () => {
  const { lookups, added, submit } = submitter(200_000);
  for (const namespace of "aaaa") submit(namespace);
  await nextTurn(lookups[0].end());
  expect(lookups).toHaveLength(3);
  await nextTurn(added[0].respond(new Uint8Array(0), 0));
  expect(lookups).toHaveLength(4);
});

it("a system error during a lookup fails only its request, but a bug stops the node", async () => {
  const cause = new Error("the lookup failed");
  const [fail, reject] = [vi.fn(), vi.fn()];
  const to = new LookupSubmitter(
    { dependencies: () => [1] } as never,
    { findEach: () => Promise.reject(cause) } as never,
    { notServing() {}, fail } as never,
  );
  const submit = () => to.submit({ verb: Verb.ENQUEUE, body: new Uint8Array(0) } as Command, { respond() {}, reject });
  await nextTurn(submit());
  Object.assign(cause, { code: "EMFILE", syscall: "open" });
  await nextTurn(submit());
  expect(fail).toHaveBeenCalledOnce();
  expect(reject.mock.calls).toMatchObject([[{ reason: "UNAVAILABLE", message: expect.stringContaining("EMFILE") }]]);
});
