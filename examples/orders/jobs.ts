import { defineJob } from "@corvo/sdk";

export interface Order {
  id: string;
  address: string;
}

// Ten attempts outlast an outage of about half an hour. After a longer one, the order is parked until you retry it.
export const fulfilOrder = defineJob<Order, string>("orders", { maxAttempts: 10 });
export const releaseStock = defineJob<Order>("stock.release", { maxAttempts: 10 });
export const cancelPayment = defineJob<Order>("payments.cancel", { maxAttempts: 10 });
