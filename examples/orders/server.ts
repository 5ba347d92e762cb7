// The shop's API. It starts a workflow for each order, and turns the payment provider's webhooks into signals.
import { createServer, type IncomingMessage } from "node:http";
import { json } from "node:stream/consumers";
import { connect } from "@corvo/sdk";
import { fulfilOrder, type Order } from "./jobs.ts";
import { actionsFor, perform } from "./providers.ts";

const corvo = connect();

async function route(request: IncomingMessage): Promise<[status: number, body: string]> {
  const [, resource, name] = (request.url ?? "").split("/");
  switch (`${request.method} /${resource}`) {
    case "POST /orders": {
      const order = (await json(request)) as Order;
      // The unique key lets the webhook find the job by the order's ID.
      return [202, (await corvo.enqueue(fulfilOrder, order, { uniqueKey: order.id })).id];
    }
    case "POST /payment-webhook": {
      // In production, verify the provider's signature first.
      const { order, paid } = (await json(request)) as { order: string; paid: boolean };
      const { id } = await corvo.findJob({ queue: fulfilOrder.queue, uniqueKey: order });
      await corvo.signal(id, "payment", { paid });
      return [200, "ok"];
    }
    case "POST /providers":
      return perform(name, (await json(request)) as Order, String(request.headers["idempotency-key"]));
    case "GET /ledger":
      return [200, actionsFor(name).join(", ")];
    default:
      return [404, "Not found"];
  }
}

createServer(async (request, response) => {
  const [status, body] = await route(request).catch((error) => [500, String(error)] as const);
  response.writeHead(status).end(`${body}\n`);
}).listen(Number(process.env.PORT ?? 3000), "127.0.0.1", () => console.log("The shop is ready"));
