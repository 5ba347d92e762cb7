import { type Refusal, Verb } from "@corvo/protocol";
import { type Command, internalCommand, notLeader, outcomeUnknown, type Reply } from "@corvo/replica";
import { expect, test } from "vitest";
import { ToLeader } from "./to-leader.js";

const plain = internalCommand(Verb.ENQUEUE);
const withId = { ...plain, requestHash: new Uint8Array(16) };

/** This node leads first, and refuses for these reasons, one after the other. Then the shard has no leader. */
function leaving(refusals: Refusal[], whenLeader = async () => {}): ToLeader {
  const replica = {
    get serving() {
      return refusals.length > 0;
    },
    engine: { appliedIndex: 0 },
    execute: (_: Command, reply: Reply) => reply.refused(refusals.shift()!),
    check: async () => refusals.shift(),
  };
  return new ToLeader({ http: { on: () => {} }, whenLeader } as never, replica, 2);
}

const reasonFrom = (router: ToLeader, command: Command): Promise<string> =>
  new Promise((resolve) =>
    router.submit(command, { answer: () => resolve("answered"), refused: ({ reason }) => resolve(reason) }),
  );

test("a command that a lost leader may have executed is never refused as if nobody had", async () => {
  expect(await reasonFrom(leaving([outcomeUnknown()]), withId)).toBe("OUTCOME_UNKNOWN");
  expect(await reasonFrom(leaving([outcomeUnknown()]), plain)).toBe("OUTCOME_UNKNOWN");
  expect(await reasonFrom(leaving([notLeader()]), withId)).toBe("NOT_LEADER");
});

test("a check changes nothing, so it never ends with an unknown outcome", async () => {
  expect(await leaving([outcomeUnknown()]).dryRun(plain)).toMatchObject({ reason: "NOT_LEADER" });
});

test("a shard without a leader holds a limited number of commands", async () => {
  let giveUp = (): void => {};
  const noLeader = new Promise<void>((resolve) => {
    giveUp = resolve;
  });
  const router = leaving([], () => noLeader);
  const held = [reasonFrom(router, withId), reasonFrom(router, withId)];
  expect(await reasonFrom(router, withId)).toBe("OVERLOADED");
  giveUp();
  expect(await Promise.all(held)).toEqual(["NOT_LEADER", "NOT_LEADER"]);
  expect(await reasonFrom(router, withId)).toBe("NOT_LEADER");
});

test("a command is not repeated for a caller that has lost its access", async () => {
  const refusals = [outcomeUnknown(), notLeader()];
  const router = leaving(refusals, async () => ({}) as never);
  expect(await reasonFrom(router, { ...withId, mayGoOn: () => false })).toBe("OUTCOME_UNKNOWN");
  expect(refusals).toHaveLength(1);
});
