// Serializes the requests that change who may do what, so that each one is checked against the result of the previous
// one.

import { setImmediate } from "node:timers/promises";
import { type Clock, FairQueue, sleep } from "@corvo/protocol";
import { type Call, OpenLimit, rejected } from "@corvo/transport";
import { limitNames, principalOf } from "./principal.js";

/** The maximum number of changes that may wait for their turn. A single key may use a third of this limit. */
const waitingMax = 6000;
/**
 * A change can cause all open calls to be checked again. The next change then waits 1 ms for every `callsPerMs` of
 * those calls.
 */
const callsPerMs = 2000;

type Change = () => Promise<unknown>;

/**
 * Runs changes of keys, roles, namespaces and single sign-on one at a time, from their checks to their commit. Checks
 * read the applied state, so a change could otherwise undo another that is still in flight, such as the revocation of
 * its own caller.
 *
 * Namespaces take turns, and so do the credentials within a namespace. The server's admins have their own turn and no
 * limit.
 */
export class AccessChanges {
  private readonly limit = new OpenLimit(
    "pending changes to keys and roles",
    waitingMax,
    limitNames(undefined),
    "OVERLOADED",
  );
  /**
   * Decides which namespace goes next. It contains a namespace's queue once for each change that waits in that queue.
   */
  private readonly turns = new FairQueue<FairQueue<Change>>();
  private readonly queues = new Map<string, FairQueue<Change>>();
  private running = false;
  private checkedCalls = 0;

  constructor(private readonly clock: Clock) {}

  /** Runs a change when it is the caller's turn. The promise rejects at once if the caller disconnects before that. */
  run<T>(call: Pick<Call, "principal" | "peer" | "onAbort">, change: () => Promise<T>): Promise<T> {
    const who = principalOf(call as Call);
    const tenant = who === undefined || who.overAll ? "" : who.namespace;
    const leave = tenant === "" ? undefined : this.limit.enter(call);
    return new Promise<T>((resolve, reject) => {
      const queue = this.queues.get(tenant) ?? new FairQueue<Change>();
      this.queues.set(tenant, queue);
      const credential = who?.identity.keyHash ?? "";
      const begin: Change = () => Promise.resolve().then(change).finally(leave).then(resolve, reject);
      queue.add(credential, begin);
      this.turns.add(tenant, queue);
      call.onAbort(() => {
        if (!queue.remove(credential, begin)) return;
        this.turns.remove(tenant, queue);
        leave?.();
        reject(rejected("CANCELED", "The client cancelled the request before it finished."));
      });
      if (!this.running) void this.work();
    });
  }

  /** Records how many open calls the current change has caused to be checked, which delays the next change. */
  checked(calls: number): void {
    this.checkedCalls = calls;
  }

  private async work(): Promise<void> {
    this.running = true;
    for (let queue = this.turns.take(); queue !== undefined; queue = this.turns.take()) {
      this.checkedCalls = 0;
      await queue.take()!();
      await (this.checkedCalls < callsPerMs ? setImmediate() : sleep(this.clock, this.checkedCalls / callsPerMs));
    }
    this.queues.clear();
    this.running = false;
  }
}
