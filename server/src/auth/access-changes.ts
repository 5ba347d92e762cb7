// Serializes the requests that change access rights, so that each request is checked against the result of the previous
// request.

import { setImmediate } from "node:timers/promises";
import { type Clock, FairQueue, sleep } from "@corvo/protocol";
import { type Call, OpenLimit, rejected } from "@corvo/transport";
import { limitNames, principalOf } from "./principal.js";

/**
 * The maximum number of access changes, such as creating an API key, that may be waiting to run. A single API key may
 * use a third of this limit.
 */
const waitingMax = 6000;
/**
 * A change to an API key or a role can make the server recheck the permissions of every open call. To limit that load,
 * the server waits before it runs the next change: 1 ms for every `callsPerMs` calls that it rechecked.
 */
const callsPerMs = 2000;

type Change = () => Promise<unknown>;

/**
 * Runs changes to API keys, roles, namespaces and single sign-on one at a time: each change is checked and committed
 * before the next starts. Permission checks see only committed changes, so a concurrent request could otherwise undo a
 * change that is still in flight. For example, a key could enable itself again while it is being disabled.
 *
 * Namespaces are served round-robin, and so are the credentials within a namespace. Admins of the whole server are
 * served like one more namespace, and may have any number of changes waiting.
 */
export class AccessChanges {
  private readonly limit = new OpenLimit(
    "pending changes to keys and roles",
    waitingMax,
    limitNames(undefined),
    "OVERLOADED",
  );
  /**
   * Changes to API keys, roles and namespaces run one at a time, and namespaces take turns. Each namespace has its own
   * queue of waiting changes. `turns` decides which of those queues goes next, and holds one reference to a queue for
   * every change in it.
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

  /**
   * After a change to keys or roles, the permissions of open calls are checked again. This method records how many
   * calls were checked. The more there were, the longer the next change is delayed, so that these checks cannot
   * monopolize the event loop.
   */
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
