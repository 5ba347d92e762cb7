// The payment service and the carrier of orders.proof.test.ts. They honour idempotency keys, and keep the books from which the
// proof reads what has really happened. They also misbehave as real services do, depending on the order's number.
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { cleanUps } from "../../../server/test/clean-up.js";

interface Request {
  order: number;
  /** The idempotency key of the action to perform, or of the action to void. `withdraw` has the ID of a shipment's job. */
  key: string;
}

/** The handlers give up on a request after a second. */
const tooSlowMs = 1500;

export class Services {
  url = "";
  /** While this is true, some requests fail in a way that makes their jobs dead. */
  hasOutage = true;
  /** How often each noteworthy thing has happened. */
  readonly counts = { repeated: 0, tooSlow: 0, refused: 0, voided: 0, lateAfterVoid: 0 };
  /** The charges and the shipments that stand, by their keys. */
  private readonly booked = new Map<string, { action: string; order: number }>();
  private readonly voided = new Set<string>();
  private readonly seen = new Set<string>();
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

  /** Returns how many charges and shipments each order has on balance. */
  balances(orders: number): { charge: number; ship: number }[] {
    for (const perform of this.delayed.values()) perform();
    const balances = Array.from({ length: orders }, () => ({ charge: 0, ship: 0 }));
    for (const { action, order } of this.booked.values()) balances[order][action as "charge" | "ship"]++;
    return balances;
  }

  /** Returns the keys of the shipments that their own job has recalled, although the order's job has withdrawn that job too. */
  reversedTwice(): string[] {
    return [...this.voided].filter((key) => this.seen.has(`withdraw ${key.split("/")[0]}`));
  }

  /** Returns the status of the response. The status 422 means that a retry would not help. */
  private async serve(action: string, { order, key }: Request): Promise<number> {
    const isFirst = !this.seen.has(`${action} ${key}`);
    this.seen.add(`${action} ${key}`);
    if (!isFirst) this.counts.repeated++;
    const trouble = troubleOf(order, action);
    if (trouble === "refuses" || (trouble === "outage" && this.hasOutage)) {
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
    } else if (action === "charge" || action === "ship") this.booked.set(key, { action, order });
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
  { ship: "responds late" },
  { ship: "acts late" },
  { pack: "outage" },
  { label: "outage" },
  { ship: "refuses", refund: "outage" },
  { ship: "responds late", recall: "outage" },
  { ship: "refuses", refund: "slow once" },
];
/** A prime, so that every trouble meets every moment of a cancellation. */
const period = 29;

const troubleOf = (order: number, action: string): string | undefined => troubles[order % period]?.[action];

/** Reports whether the services do everything that an order needs, at least when they are asked again. */
export function canShip(order: number): boolean {
  return Object.values(troubles[order % period] ?? {}).every((trouble) => /once|outage/.test(trouble));
}
