// The payment service and the carrier of orders.proof.test.ts. They honour idempotency keys, and keep the books from which the
// proof reads what has really happened. They also misbehave as real services do, depending on the order's number.
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { cleanUps } from "../../../server/test/clean-up.js";

interface Request {
  order: number;
  /** The idempotency key of the action to perform, or of the action to void. */
  key: string;
  /** The ID of the job that asks for a refund or a recall. */
  undoJob?: string;
}

/** What has happened to one order. */
export interface Account {
  /** How many different keys or undo jobs have asked for each action. */
  asked: Record<string, number>;
  /** The charges, labels and shipments that stand, in alphabetical order. */
  standing: string[];
}

/** The handlers give up on a request after a second. */
const tooSlowMs = 1500;

export class Services {
  url = "";
  /** While this is true, every order has an action that fails, and nothing can be voided. */
  hasOutage = false;
  /** How often each noteworthy thing has happened. */
  readonly counts = { repeated: 0, tooSlow: 0, refused: 0, unavailable: 0, voided: 0, lateAfterVoid: 0 };
  /** The charges, labels and shipments that stand, by their keys. */
  private readonly booked = new Map<string, { action: string; order: number }>();
  private readonly voided = new Set<string>();
  /** The different requests, by their action and their key or undo job. */
  private readonly seen = new Map<string, { action: string; order: number }>();
  /** The requests that take effect only after their key has been voided, or else when the books are read. */
  private readonly delayed = new Map<string, () => void>();

  /** `onRequest` gets the action and the order of each request before it is served. */
  static async start(onRequest: (action: string, order: number) => void): Promise<Services> {
    const services = new Services();
    const server = createServer(async (request, response) => {
      const body = await text(request).catch(() => ""); // The worker may be killed in the middle of a request.
      if (body !== "") {
        const [action, content] = [request.url!.slice(1), JSON.parse(body) as Request];
        onRequest(action, content.order);
        response.statusCode = await services.serve(action, content);
      }
      response.end();
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    cleanUps.push(() => server.close().closeAllConnections());
    services.url = `http://127.0.0.1:${(server.address() as { port: number }).port}`;
    return services;
  }

  /** Returns the account of each order. */
  ledger(orders: number): Account[] {
    for (const perform of this.delayed.values()) perform();
    const accounts = Array.from({ length: orders }, (): Account => ({ asked: {}, standing: [] }));
    for (const { action, order } of this.seen.values()) {
      const { asked } = accounts[order];
      asked[action] = (asked[action] ?? 0) + 1;
    }
    for (const { action, order } of this.booked.values()) accounts[order].standing.push(action);
    for (const { standing } of accounts) standing.sort();
    return accounts;
  }

  /** Returns the status of the response. The status 422 means that a retry would not help. */
  private async serve(action: string, { order, key, undoJob }: Request): Promise<number> {
    const identity = `${action} ${undoJob ?? key}`;
    const isFirst = !this.seen.has(identity);
    this.seen.set(identity, { action, order });
    if (!isFirst) this.counts.repeated++;
    if (this.hasOutage && (undoJob !== undefined || action === outageOf(order))) {
      this.counts.unavailable++;
      return 503;
    }
    const trouble = troubleOf(order, action);
    if (trouble === "refuses") {
      this.counts.refused++;
      return 422;
    }
    const isSlow = trouble === "acts late" || trouble === "responds late" || (trouble === "slow once" && isFirst);
    if (isSlow) this.counts.tooSlow++;
    if (trouble === "acts late" && isFirst)
      return new Promise((respond) => this.delayed.set(key, () => respond(this.perform(action, order, key))));
    await sleep(trouble === "acts late" ? tooSlowMs : order % 40);
    const status = this.perform(action, order, key);
    if (isSlow && trouble !== "acts late") await sleep(tooSlowMs);
    return trouble === "fails once" && isFirst ? 503 : status;
  }

  private perform(action: string, order: number, key: string): number {
    if (action === "refund" || action === "recall") {
      this.voided.add(key);
      if (this.booked.delete(key)) this.counts.voided++;
      this.delayed.get(key)?.();
      this.delayed.delete(key);
    } else if (this.voided.has(key)) {
      // A provider repeats its first response for a key, so a handler that charges again with it believes that it was paid.
      this.counts.lateAfterVoid++;
    } else if (["charge", "label", "ship"].includes(action)) this.booked.set(key, { action, order });
    return 200;
  }
}

/** The trouble that each action has, by the order's number modulo `period`. The other orders have none. */
const troubles: Record<string, string>[] = [
  { charge: "refuses" },
  { charge: "fails once" },
  { charge: "slow once" },
  { charge: "responds late" },
  { charge: "acts late" },
  { ship: "refuses" },
  { ship: "fails once" },
  { ship: "slow once" },
  { pack: "refuses" },
  { label: "fails once" },
  { ship: "refuses", refund: "fails once" },
  { ship: "refuses", recall: "slow once" },
];
/** A prime, so that every trouble meets every moment of a cancellation. */
const period = 29;

const troubleOf = (order: number, action: string): string | undefined => troubles[order % period]?.[action];

/** The action that fails during an outage, by the order's number. Some orders pass, so that they need their undos. */
const outages = ["charge", "pack", "quote", "label", "ship", "none", "none"];
const outageOf = (order: number): string => outages[order % outages.length];

/** Reports whether a service refuses this order for good. */
export const isRefused = (order: number): boolean => Object.values(troubles[order % period] ?? {}).includes("refuses");

/** Reports whether every attempt to charge this order times out. */
export const isNeverConfirmed = (order: number): boolean => troubleOf(order, "charge")?.endsWith("late") === true;
